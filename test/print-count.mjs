/**
 * Reads the results that vitest wrote, and prints the last line of a test run: `N passed, N failed`.
 *
 * Usage: node test/print-count.mjs RESULTS.json EXIT-STATUS. Each of these problems counts as one failed test: a file
 * that could not be loaded, a run without results, and a run that failed outside of its tests. The exit code is 1 if a
 * test failed or no test passed.
 */
import { readFileSync } from 'node:fs';

const [resultsPath = 'build/test-results.json', exitStatus = '0'] = process.argv.slice(2);
const results = readResults(resultsPath);
const { passed, failed } = countOf(results);
printFailures(results);
const failedElsewhere = failed === 0 && (exitStatus !== '0' || passed === 0) ? 1 : 0;
console.log(`${passed} passed, ${failed + failedElsewhere} failed`);
process.exitCode = passed > 0 && failed + failedElsewhere === 0 ? 0 : 1;

function readResults(path) {
  try {
    return JSON.parse(readFileSync(path, 'utf8'));
  } catch (problem) {
    console.error(`no results in ${path}: ${problem.message}`);
    return { testResults: [] };
  }
}

/** Repeats each failure in one line, because readers of a long log often see only its end. */
function printFailures({ testResults }) {
  for (const { name, assertionResults } of testResults)
    for (const { status, title, failureMessages = [] } of assertionResults)
      if (status === 'failed')
        console.error(`failed: ${name}: ${title}: ${failureMessages[0]?.split('\n', 1)[0].slice(0, 200)}`);
}

/** If all tests of a failed file passed, the error happened while the file was loaded or cleaned up. */
function countOf({ testResults }) {
  const tests = testResults.flatMap(({ assertionResults }) => assertionResults);
  const passed = tests.filter(({ status }) => status === 'passed').length;
  const failed = tests.filter(({ status }) => status === 'failed').length;
  const broken = testResults.filter(
    ({ status, assertionResults }) =>
      status === 'failed' && !assertionResults.some((assertion) => assertion.status === 'failed'),
  ).length;
  return { passed, failed: failed + broken };
}
