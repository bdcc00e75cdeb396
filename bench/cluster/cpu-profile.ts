/** Reads the output of `node --cpu-prof`, and computes each layer's share of a time interval. */
import { existsSync, readFileSync } from 'node:fs';
import { SourceMap } from 'node:module';
import { fileURLToPath } from 'node:url';
import { layerOf, type Frame } from './layers.ts';

export interface CpuProfile {
  /** µs of the monotonic clock, which all processes share */
  readonly startTime: number;
  readonly nodes: readonly {
    readonly id: number;
    /** line and column from 0 */
    readonly callFrame: {
      readonly functionName: string;
      readonly url: string;
      readonly lineNumber: number;
      readonly columnNumber: number;
    };
    readonly children?: readonly number[];
  }[];
  readonly samples: readonly number[];
  /** µs between samples */
  readonly timeDeltas: readonly number[];
}

interface Stretch {
  readonly fromUs: number;
  readonly toUs: number;
}

/** @returns the share of each layer in the samples in which the thread was busy; they add up to 1 */
export function sharesOf(profile: CpuProfile, { fromUs, toUs }: Stretch): ReadonlyMap<string, number> {
  const layers = layersOf(profile);
  const times = new Map<string, number>();
  let atUs = profile.startTime;
  let busyUs = 0;
  profile.samples.forEach((id, i) => {
    const lasted = profile.timeDeltas[i] ?? 0;
    atUs += lasted;
    const layer = layers.get(id) ?? null;
    if (layer === null || atUs < fromUs || atUs > toUs) return;
    busyUs += lasted;
    times.set(layer, (times.get(layer) ?? 0) + lasted);
  });
  return new Map(Array.from(times, ([layer, us]) => [layer, us / busyUs]));
}

/** The layer of each profile node, by id. Null: the thread was idle. */
function layersOf({ nodes }: CpuProfile): ReadonlyMap<number, string | null> {
  const parents = new Map(nodes.flatMap(({ id, children = [] }) => children.map((child) => [child, id])));
  const frames = new Map(
    nodes.map(({ id, callFrame: { functionName: name, url, lineNumber, columnNumber } }) => [
      id,
      { name, file: sourceOf(url, lineNumber, columnNumber) },
    ]),
  );
  const stackOf = (id: number): readonly Frame[] => {
    const stack: Frame[] = [];
    for (let at: number | undefined = id; at !== undefined; at = parents.get(at)) {
      const frame = frames.get(at);
      if (frame !== undefined) stack.push(frame);
    }
    return stack;
  };
  return new Map(
    nodes.map(({ id }) => [id, frames.get(id)?.name === '(idle)' ? null : layerOf(stackOf(id))]),
  );
}

const maps = new Map<string, SourceMap | null>();

/** @returns the source file, relative to the project, as the bundle's source map tells */
function sourceOf(url: string, line: number, column: number): string {
  if (!url.startsWith('file:')) return url;
  const native = /dist\/(node_modules\/.*)/.exec(url)?.[1];
  if (native !== undefined) return native;
  let map = maps.get(url);
  if (map === undefined) {
    const file = `${fileURLToPath(url)}.map`;
    map = existsSync(file) ? new SourceMap(JSON.parse(readFileSync(file, 'utf8'))) : null;
    maps.set(url, map);
  }
  const entry = map?.findEntry(line, column);
  const source = entry !== undefined && 'originalSource' in entry ? entry.originalSource : url;
  return /(?:^|\/)((?:node|node_modules)\/.*)/.exec(source)?.[1] ?? url;
}
