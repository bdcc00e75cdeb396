/**
 * The map of the source tree, the first fenced block below the heading "Map":
 *
 *     node/            what it is
 *       protocol/      two more blanks for each level
 */
import { foldersOf } from './links.ts';

const MAP = /^## Map\n[^]*?^```\n([^]*?)^```/m;
/** Deeper folders may be left out. */
const LEVELS = 2;

/** @returns folders that the map lacks, and those that it names but that are gone */
export function mapProblems(page: string, files: readonly string[]): readonly string[] {
  const map = MAP.exec(page)?.[1];
  if (map === undefined) return ['there is no map'];
  const named = new Set(foldersIn(map));
  const existing = new Set(files.flatMap(foldersOf));
  return [
    ...[...existing]
      .filter((folder) => folder.split('/').length <= LEVELS && !named.has(folder))
      .map((folder) => `the map lacks ${folder}/`),
    ...[...named]
      .filter((folder) => !existing.has(folder))
      .map((folder) => `the map names ${folder}/, which is gone`),
  ];
}

function foldersIn(map: string): readonly string[] {
  const parents: string[] = [];
  return [...map.matchAll(/^( *)(\S+)\/(?: |$)/gm)].map(([, indent = '', name = '']) => {
    parents.length = indent.length / 2;
    parents.push(name);
    return parents.join('/');
  });
}
