/** `--json`: stdout gets exactly one JSON document, however the command ends. All other output goes to stderr. */

const document: Record<string, unknown> = {};
let writeDocument: NodeJS.WriteStream['write'] | null = null;

/** Call it before any output. Without `--json` among the arguments, it does nothing. */
export function chooseOutput(args: readonly string[]): void {
  if (!args.includes('--json')) return;
  const { stdout, stderr } = process;
  writeDocument = stdout.write.bind(stdout);
  Object.assign(stdout, { write: stderr.write.bind(stderr), isTTY: stderr.isTTY });
  process.on('exit', (exitCode) => void endOutput(exitCode));
}

/** Adds fields to the document. A command calls it with its result, whether or not `--json` was given. */
export function addToJson(fields: object): void {
  Object.assign(document, fields);
}

/** Writes the document, once. Await it before an exit, which drops the output that a full pipe has not taken yet. */
export function endOutput(exitCode: number): Promise<unknown> {
  const write = writeDocument;
  writeDocument = null;
  return Promise.all([
    write && new Promise((resolve) => void write(`${JSON.stringify({ exitCode, ...document })}\n`, resolve)),
    new Promise((resolve) => void process.stdout.write('', resolve)),
  ]);
}
