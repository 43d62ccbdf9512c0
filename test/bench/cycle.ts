/**
 * Returns the values in order, and starts with the first value again after the last value.
 */
export function cycleThrough<Value>(values: readonly Value[], number: number): Value {
  const value = values[number % values.length];
  if (value === undefined) throw new Error('the list is empty');
  return value;
}
