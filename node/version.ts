/** Exports the version of the package, which the node also reports as the version of its HTTP API. */
import manifest from '../package.json' with { type: 'json' };

export const VERSION: string = manifest.version;
