/**
 * A chart of values that change while the page is open.
 */
import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import Plot from 'uplot';
import { formatTime } from './format.ts';

/** The time in seconds, and the value of each series. */
export type Sample = readonly [timeSeconds: number, ...values: (number | null)[]];

const samplesMax = 300;

/** Collects a sample whenever `source` changes. `source` is the last response of the node. */
export function useSamples<Source>(
  source: Source | undefined,
  toSample: (source: Source, before: Source | undefined, elapsedMs: number) => Sample[1][] | undefined,
): readonly Sample[] {
  const [samples, setSamples] = useState<readonly Sample[]>([]);
  const last = useRef<{ source: Source; atMs: number }>(undefined);
  useEffect(() => {
    if (source === undefined) return;
    const nowMs = Date.now();
    const values = toSample(source, last.current?.source, nowMs - (last.current?.atMs ?? nowMs));
    last.current = { source, atMs: nowMs };
    if (values !== undefined)
      setSamples((before) => [...before, [nowMs / 1000, ...values] as const].slice(-samplesMax));
  }, [source]);
  return samples;
}

interface ChartProps {
  readonly label: string;
  /** Names of the series, at most two. All series have the same unit and scale. */
  readonly names: readonly string[];
  readonly format: (value: number) => string;
  /** The y-axis reaches at least this value. */
  readonly scaleEndMin: number;
  readonly samples: readonly Sample[];
}

const heightPixels = 140;
/** Possible distances between the labels of the time axis, in seconds. */
const timeSteps = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 1800, 3600];
const colours = ['--series-1', '--series-2'];

export function Chart({ label, samples, ...options }: ChartProps): JSX.Element {
  const frame = useRef<HTMLDivElement>(null);
  const plot = useRef<Plot>(undefined);
  const { names, format } = options;
  useEffect(() => {
    const element = frame.current;
    if (element === null) return undefined;
    const created = new Plot(optionsOf(options, element.clientWidth), columnsOf(samples, names.length), element);
    plot.current = created;
    const resizing = new ResizeObserver(() => created.setSize({ width: element.clientWidth, height: heightPixels }));
    resizing.observe(element);
    const theme = matchMedia('(prefers-color-scheme: dark)');
    const repaint = (): void => created.redraw(false);
    theme.addEventListener('change', repaint);
    return () => {
      resizing.disconnect();
      theme.removeEventListener('change', repaint);
      created.destroy();
    };
  }, []);
  useEffect(() => plot.current?.setData(columnsOf(samples, names.length)), [samples]);
  const last = samples.at(-1);
  const values = names.map((name, at) => {
    const value = last?.[at + 1] ?? null;
    const highest = samples.reduce((most, sample) => Math.max(most, sample[at + 1] ?? 0), 0);
    return { name, text: value === null ? '–' : format(value), highest: format(highest) };
  });
  return (
    <figure>
      <figcaption>
        {values.map(({ name, text, highest }, at) => (
          <span key={name} class={`series series-${at + 1}`}>
            {name}: <strong>{text}</strong> {samples.length > 1 && <span class="quiet">(highest: {highest})</span>}
          </span>
        ))}
      </figcaption>
      <div ref={frame} class="chart" role="img" aria-label={label} />
    </figure>
  );
}

/** Returns the times, and the values of each series. */
function columnsOf(samples: readonly Sample[], seriesCount: number): Plot.AlignedData {
  const columns = Array.from({ length: seriesCount + 1 }, (_, at) => samples.map((sample) => sample[at] ?? null));
  return columns as Plot.AlignedData;
}

type PlotOptions = Pick<ChartProps, 'names' | 'format' | 'scaleEndMin'>;

function optionsOf({ names, format, scaleEndMin }: PlotOptions, width: number): Plot.Options {
  const colour = (name: string) => () => getComputedStyle(document.documentElement).getPropertyValue(name);
  const axis = { stroke: colour('--quiet'), grid: { stroke: colour('--line'), width: 1 }, ticks: { show: false } };
  const clockTimes = (_: Plot, seconds: number[]) => seconds.map((each) => formatTime(each * 1000).slice(11, 19));
  return {
    width,
    height: heightPixels,
    legend: { show: false },
    cursor: { show: false },
    series: [
      {},
      ...names.map((name, at) => ({
        label: name,
        stroke: colour(colours[at] ?? '--text'),
        width: 1.5,
        // A line needs two values, so a single value is visible only as a point. uPlot shows the points only while the
        // chart has few values.
        points: { size: 4, fill: colour(colours[at] ?? '--text') },
      })),
    ],
    scales: { y: { range: (_plot, _low, high) => [0, Math.max(scaleEndMin, high * 1.1)] } },
    axes: [
      { ...axis, values: clockTimes, incrs: timeSteps, space: 80, size: 24, grid: { show: false } },
      { ...axis, size: 70, values: (_, values) => values.map(format) },
    ],
  };
}
