/** Returns the message of a caught error. JavaScript can throw any value, so other values are converted to text. */
export function getErrorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
