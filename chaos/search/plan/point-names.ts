/**
 * Compares the name of a fault point with a name that a user has written, such as one in a baseline. The name of a
 * point masks the words that the lab cannot vouch for (./message-types.ts), but the user may spell them out.
 */
import { fitsTag, removeTags } from '../../core/util/mask-tags.ts';
import { isPlainWord, mask, MASK_CHARACTER } from '../../core/util/plain-words.ts';
import type { FaultPoint } from './points.ts';

type NamedPoint = Pick<FaultPoint, 'name' | 'formerNames'>;

const HTTP_POINT_NAME = /: [A-Z]+ \//;
/** Matches the name of a system call on a file. */
const FILE_POINT_NAME = /^[^→]+: \w+ \//;

/** Returns whether the pattern selects the point. A `*` in the pattern matches any text. */
export function matchesPointPattern(pattern: string, point: NamedPoint): boolean {
  return listNames(point).some((name) => {
    const source = pattern.split('*').map((text) => toNameSource(text, name));
    return new RegExp(`^${source.join('.*')}$`, 's').test(name) || isFileOfPoint(pattern, name);
  });
}

/** Returns the name of the recorded point that a user's name refers to, or else the user's name. */
export function resolvePointName(name: string, points: readonly NamedPoint[]): string {
  const pointNames = points.map((point) => point.name);
  if (pointNames.includes(name)) return name;

  const isSamePoint = (pointName: string): boolean =>
    new RegExp(`^${toNameSource(name, pointName)}$`, 's').test(pointName) || isFileOfPoint(name, pointName);
  return points.find((point) => listNames(point).some(isSamePoint))?.name ?? name;
}

function listNames({ name, formerNames = [] }: NamedPoint): readonly string[] {
  return [name, ...formerNames];
}

/** Returns a regular expression in which each word of the text also matches its mask, if that word could have one. */
function toNameSource(text: string, pointName: string): string {
  const isHttp = HTTP_POINT_NAME.test(pointName);
  // The split puts the words at the odd indexes.
  const parts = text.split(isHttp ? /([^/\s*]+)/ : /(\w+)/);
  const sources = parts.map((part, index) => {
    const mayBeMasked = index % 2 === 1 && !(isHttp && isPlainWord(part));
    if (!mayBeMasked) return RegExp.escape(part);

    // A mask without a tag stands for each word of its length.
    const taggedMasks = pointName
      .split(/[/\s]/)
      .filter((label) => removeTags(label) === mask(part) && (part === mask(part) || fitsTag(part, label)));
    const masks = [mask(part), ...taggedMasks].join('|');
    return `(?:${RegExp.escape(part)}|(?<!${MASK_CHARACTER})(?:${masks})(?![${MASK_CHARACTER}#]))`;
  });
  return sources.join('');
}

/** A `*` in a point's file stands for a number or a private value, and the point's faults hit each such file. */
function isFileOfPoint(name: string, pointName: string): boolean {
  if (!FILE_POINT_NAME.test(pointName)) return false;

  const source = pointName.split('*').map((text) => RegExp.escape(text));
  return new RegExp(`^${source.join('[^/]*')}$`).test(name);
}
