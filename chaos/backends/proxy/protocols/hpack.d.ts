/** Declares the parts of the package `hpack.js` that ./http2.ts uses. */
declare module 'hpack.js' {
  interface Header {
    readonly name: string;
    readonly value: string;
  }
  interface Options {
    readonly table: { readonly maxSize: number };
  }
  interface Decompressor {
    write(block: Buffer): void;
    /** Decodes the written blocks. Throws if one of them is invalid. */
    execute(): void;
    read(): Header | null;
  }
  interface Compressor {
    write(headers: readonly (Header & { readonly neverIndex: boolean })[]): void;
    read(): Buffer;
  }

  const hpack: {
    readonly decompressor: { create(options: Options): Decompressor };
    readonly compressor: { create(options: Options): Compressor };
  };
  export default hpack;
}
