/** A reporter for jest that prints why ./requirements.ts has skipped tests. Jest itself prints only their number. */
const REASON = /\[needs (.+?)\]/;

interface RunResult {
  readonly testResults: readonly { readonly testResults: readonly { readonly fullName: string }[] }[];
}

export default class SkipReporter {
  onRunComplete(_contexts: unknown, run: RunResult): void {
    const reasons = run.testResults
      .flatMap((file) => file.testResults)
      .flatMap(({ fullName }) => REASON.exec(fullName)?.[1] ?? []);

    for (const [reason, tests] of Map.groupBy(reasons, (text) => text)) {
      process.stderr.write(`Skipped for lack of ${reason}: ${tests.length}\n`);
    }
  }
}
