/** An export of lmdb that its types lack. */
export {};

declare module 'lmdb' {
  /** Decodes a key as it is stored. @throws on some bytes that are no key */
  export function bufferToKeyValue(bytes: Buffer): unknown;
}
