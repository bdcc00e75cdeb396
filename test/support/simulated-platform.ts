/** Makes the code under test believe that it runs on another system. */

/** Call it in a file or a `describe`. @returns a function that sets `process.platform` until the test ends */
export function useSimulatedPlatform(): (platform: NodeJS.Platform) => void {
  const realPlatform = process.platform;
  const setPlatform = (value: NodeJS.Platform): void => {
    Object.defineProperty(process, 'platform', { value });
  };
  afterEach(() => setPlatform(realPlatform));
  return setPlatform;
}
