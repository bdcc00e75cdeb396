/**
 * Declares the part of the package fs-native-extensions that node/system/file-lock.ts uses. The package has no types of
 * its own.
 */
declare module 'fs-native-extensions' {
  const locks: {
    /**
     * Tries to lock a range of bytes of an open file, without waiting.
     *
     * @param length the number of bytes to lock. A length of 0 extends to the end of the file, even if the file grows.
     * @returns true if the range is now locked, or false if another opener of the file has locked any of these bytes
     * @throws the operating system's error for any other failure
     */
    tryLock(descriptor: number, offset: number, length: number): boolean;
  };
  export default locks;
}
