/**
 * Checks that the map of the source tree in docs/explanation/architecture.md matches the project's folders. The map is
 * the first code block below the heading "Map". It has one line for each folder, indented by two spaces per level:
 *
 *     node/            a description of node/
 *       protocol/      a description of node/protocol/
 */
import { listParentFolders } from './links.ts';

/** Captures the content of the first code block below the heading "Map". */
const MAP_PATTERN = /^## Map\n[^]*?^```\n([^]*?)^```/m;
/** Captures the indentation and the folder's name in one line of the map. */
const FOLDER_LINE_PATTERN = /^( *)(\S+)\/(?: |$)/gm;
const SPACES_PER_LEVEL = 2;
/** The map must name every folder down to this depth. Deeper folders are optional. */
const REQUIRED_DEPTH = 2;

/**
 * Returns one message for each folder that the map lacks, and for each folder in the map that does not exist.
 *
 * @param page the text of the page that contains the map
 * @param files the paths of all files of the project, relative to its root
 */
export function listMapProblems(page: string, files: readonly string[]): readonly string[] {
  const map = MAP_PATTERN.exec(page)?.[1];
  if (map === undefined) return ['the page has no map of the folders'];

  const mappedFolders = new Set(parseFolders(map));
  const existingFolders = new Set(files.flatMap(listParentFolders));
  const requiredFolders = [...existingFolders].filter((folder) => folder.split('/').length <= REQUIRED_DEPTH);

  const missingFolders = requiredFolders.filter((folder) => !mappedFolders.has(folder));
  const obsoleteFolders = [...mappedFolders].filter((folder) => !existingFolders.has(folder));
  return [
    ...missingFolders.map((folder) => `the folder map does not list ${folder}/`),
    ...obsoleteFolders.map((folder) => `the folder map lists ${folder}/, which does not exist`),
  ];
}

/** Returns the full path of each folder in the map. */
function parseFolders(map: string): readonly string[] {
  const folders: string[] = [];
  const pathSegments: string[] = [];

  for (const match of map.matchAll(FOLDER_LINE_PATTERN)) {
    const [, indentation = '', name = ''] = match;
    const depth = indentation.length / SPACES_PER_LEVEL;

    // Shortening the previous line's path to this depth leaves the parents of this folder.
    pathSegments.length = depth;
    pathSegments.push(name);
    folders.push(pathSegments.join('/'));
  }
  return folders;
}
