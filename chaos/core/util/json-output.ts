/**
 * Implements the flag `--json` of the lab's command line. With that flag, stdout receives exactly one JSON document,
 * regardless of how the command ends. All other output is redirected to stderr.
 */

type WriteFunction = NodeJS.WriteStream['write'];

const documentFields: Record<string, unknown> = {};
/** Writes to the real stdout. It is null if `--json` was not given, or if the document has already been written. */
let writeToRealStdout: WriteFunction | null = null;

/** Redirects stdout to stderr if the arguments contain `--json`. Call this function before printing anything. */
export function setUpJsonOutput(args: readonly string[]): void {
  if (!args.includes('--json')) return;

  const { stdout, stderr } = process;
  writeToRealStdout = stdout.write.bind(stdout);
  Object.assign(stdout, { write: stderr.write.bind(stderr), isTTY: stderr.isTTY });

  // The document must also be written if the process exits without having called `flushOutput`.
  process.on('exit', (exitCode) => {
    void flushOutput(exitCode);
  });
}

/** Adds fields to the JSON document. A command calls this function with its result, even without `--json`. */
export function addToJson(fields: object): void {
  Object.assign(documentFields, fields);
}

/**
 * Writes the JSON document if it is still pending, and waits until all output has been written. Await this function
 * before exiting, because an exit discards any output that a full pipe has not accepted yet.
 */
export function flushOutput(exitCode: number): Promise<unknown> {
  const write = writeToRealStdout;
  writeToRealStdout = null;

  const pendingWrites: Promise<unknown>[] = [];
  if (write !== null) {
    const documentWrite = new Promise((resolve) => {
      write(`${JSON.stringify({ exitCode, ...documentFields })}\n`, resolve);
    });
    pendingWrites.push(documentWrite);
  }

  // The callback of an empty write runs after all earlier output has been written.
  const earlierOutputWrite = new Promise((resolve) => {
    process.stdout.write('', resolve);
  });
  pendingWrites.push(earlierOutputWrite);
  return Promise.all(pendingWrites);
}
