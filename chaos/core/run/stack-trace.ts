/**
 * Finds the stack frame that names the cause of an error in a log. It understands the traces of Node.js, Java, Python,
 * Go and PHP. A frame in the application's own code is the most useful, followed by a frame in a library.
 */

/** Each pattern matches a line of a trace, and captures the frame in it. */
const FRAME_PATTERNS = [
  // Node.js: `    at pay (/app/cart.js:3:9)`. Java: `\tat com.shop.Cart.pay(Cart.java:3)`
  /^\s+at (.*[\d)])(?: \{| ~?\[.*\])?$/,
  // Python: `  File "/app/cart.py", line 3, in pay`
  /^\s+(File ".*", line \d+.*)/,
  // Go: `\t/app/cart.go:3 +0x1d`
  /^\s+(\S+\.go:\d+)/,
  // PHP: `#0 /app/cart.php(3): pay()`. The innermost frame is part of the error's own line.
  /^(?:PHP +)?#\d+ (\S+\(\d+\).*)/,
  / in (\/\S+\.php(?::| on line )\d+)/,
];

/** The frames in the runtimes of Node.js, Java, Python and Go. */
const RUNTIME_FRAMES = [
  /\bnode:|\(internal\/|<anonymous>\)|\(native\)|\(index \d+\)/,
  /^(?:[\w.]+\/)?(?:javax?|jdk|sun|kotlinx?|scala)\./,
  /\/lib\/python[\d.]+\/(?!site-|dist-)|<frozen /,
  /\/go\/src\/(?:runtime|net|sync|internal|database|os|io|reflect|encoding)\/|^runtime\//,
];
/** A library is recognised by its directory. Java's frames have none, so its most common libraries are listed. */
const LIBRARY_FRAMES = [
  /\/(?:node_modules|(?:site|dist)-packages|vendor|pkg\/mod)\//,
  /^org\.(?:springframework|apache|hibernate|postgresql|eclipse)\./,
  /^(?:com\.(?:mysql|zaxxer|google|fasterxml)|io\.(?:netty|lettuce|grpc)|jakarta|reactor|redis\.clients)\./,
];

const PYTHON_HEADING = /^Traceback \(most recent call last\)/;
const UNINDENTED_TRACE_LINES = [
  PYTHON_HEADING,
  /^(?:Caused by: |Emitted '|(?:PHP +)?(?:Stack trace:|#\d+ )|goroutine \d+ |created by |\[signal )/,
  // Go: `main.(*Cart).pay(0x0)`
  /^[\w/-]+(?:\.[\w./*()[\]-]+)?\(.*\)$/,
];

/** Checks whether a line continues an earlier message, as a part of a stack trace or of a printed object. */
export function isContinuationLine(line: string): boolean {
  const isIndentedOrWordless = /^\s/.test(line) || !/\p{L}{2}/u.test(line);
  return isIndentedOrWordless || matchesAny(line, UNINDENTED_TRACE_LINES);
}

/** Returns the most telling frame of the error in `lines[errorIndex]`, or undefined if that error has no trace. */
export function findStackFrame(lines: readonly string[], errorIndex: number): string | undefined {
  const frames = listTraceLines(lines, errorIndex).flatMap(parseFrame);
  const framesOutsideRuntime = frames.filter((frame) => !matchesAny(frame, RUNTIME_FRAMES));
  const ownFrame = framesOutsideRuntime.find((frame) => !matchesAny(frame, LIBRARY_FRAMES));
  return ownFrame ?? framesOutsideRuntime[0] ?? frames[0];
}

/** Returns the lines of the error's trace, with the innermost frame first. */
function listTraceLines(lines: readonly string[], errorIndex: number): readonly string[] {
  let start = errorIndex;
  while (start > 0 && /^\s/.test(lines[start - 1] ?? '')) start -= 1;
  // Python prints the trace before the error, and with the innermost frame last.
  if (PYTHON_HEADING.test(lines[start - 1] ?? '')) return lines.slice(start, errorIndex).toReversed();

  let end = errorIndex + 1;
  while (end < lines.length && isContinuationLine(lines[end] ?? '')) end += 1;
  const traceLines = lines.slice(errorIndex, end);
  // Python's loggers print their own message before the trace.
  return traceLines.some((line) => PYTHON_HEADING.test(line)) ? traceLines.toReversed() : traceLines;
}

/** Returns the frame in the line, or an empty list if the line has none. */
function parseFrame(line: string): string | readonly [] {
  const matches = FRAME_PATTERNS.map((pattern) => pattern.exec(line)?.[1]);
  return matches.find((frame) => frame !== undefined) ?? [];
}

function matchesAny(text: string, patterns: readonly RegExp[]): boolean {
  return patterns.some((pattern) => pattern.test(text));
}
