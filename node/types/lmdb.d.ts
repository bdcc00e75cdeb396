/** Declares a function that the package lmdb exports, but that is missing from the package's own types. */
// The empty export makes this file a module, so that the declaration below extends lmdb's types and does not replace
// them.
export {};

declare module 'lmdb' {
  /**
   * Decodes a key from the bytes in which the database stores it.
   *
   * @throws for some byte sequences that are not valid keys
   */
  export function bufferToKeyValue(bytes: Buffer): unknown;
}
