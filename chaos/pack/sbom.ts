/**
 * The SBOM of an image in CycloneDX 1.5, from the lists that the image itself holds: Debian's packages, the version of
 * Node, and the npm packages in our node's NOTICE. Programs that were copied into an image are in none of these lists,
 * so the SBOM is always marked incomplete.
 *
 * @see https://cyclonedx.org/docs/1.5/json/
 */
import type { Inside } from '../backends/containers/look-inside.ts';
import { subjectOf } from './statement.ts';
import type { UsedImage } from './statement.ts';

export const LISTS = {
  system: '/usr/lib/os-release',
  debian: '/var/lib/dpkg/status',
  npm: '/app/NOTICE',
} as const;

interface Component {
  readonly type: 'operating-system' | 'application' | 'library';
  readonly name: string;
  readonly version: string;
  readonly purl?: string;
}

export function sbomOf(image: UsedImage, { files, env }: Pick<Inside, 'files' | 'env'>) {
  const system = systemOf(files.get(LISTS.system) ?? '');
  const components: readonly Component[] = [
    ...(system === null ? [] : [system]),
    ...debianPackagesOf(files.get(LISTS.debian) ?? '', system),
    ...nodeOf(env),
    ...npmPackagesOf(files.get(LISTS.npm) ?? ''),
  ];
  const hashes = [{ alg: 'SHA-256', content: subjectOf(image).digest.sha256 }];
  return {
    bomFormat: 'CycloneDX',
    specVersion: '1.5',
    version: 1,
    metadata: { component: { 'bom-ref': 'image', type: 'container', name: image.name, hashes } },
    components,
    compositions: [{ aggregate: 'incomplete', assemblies: ['image'] }],
  };
}

function systemOf(release: string): Component | null {
  const valueOf = (key: string) => new RegExp(`^${key}="?([\\w.-]+)`, 'm').exec(release)?.[1];
  const name = valueOf('ID');
  return name === undefined ? null : { type: 'operating-system', name, version: valueOf('VERSION_ID') ?? '' };
}

/** dpkg also lists packages that were removed but left their settings. */
function debianPackagesOf(status: string, system: Component | null): readonly Component[] {
  return status.split('\n\n').flatMap((paragraph) => {
    const field = (key: string): string => new RegExp(`^${key}: (.*)$`, 'm').exec(paragraph)?.[1] ?? '';
    if (!field('Status').endsWith(' installed')) return [];
    const [name, version] = [field('Package'), field('Version')];
    // Debian publishes vulnerabilities by source package and release, and scanners look for both here.
    const qualifiers = Object.entries({
      arch: field('Architecture'),
      distro: system === null ? '' : `${system.name}-${system.version}`,
      upstream: field('Source').replace(/ \((.*)\)/, '@$1'),
    })
      .filter(([, value]) => value !== '')
      .map(([key, value]) => `${key}=${encodeURIComponent(value)}`);
    const coordinates = [name, version].map(encodeURIComponent).join('@');
    const purl = `pkg:deb/${system?.name ?? 'debian'}/${coordinates}?${qualifiers.join('&')}`;
    return [{ type: 'library', name, version, purl }];
  });
}

/** Node's official images, and ours, name its version in this variable. */
function nodeOf(env: readonly string[]): readonly Component[] {
  const [, version] = /^NODE_VERSION=(\d[\d.]*)$/m.exec(env.join('\n')) ?? [];
  if (version === undefined) return [];
  return [{ type: 'application', name: 'node', version, purl: `pkg:generic/node@${version}` }];
}

/** In the NOTICE of scripts/licences.ts, each licence begins with a line of `=` and the packages that use it. */
function npmPackagesOf(notice: string): readonly Component[] {
  const blocks = Array.from(notice.matchAll(/^={80}\n\n((?:.+\n)+)/gm), ([, block]) => block).join('');
  const packages = new Set(blocks.match(/^(@[\w.-]+\/)?[\w.-]+@\d[\w.+-]*$/gm));
  return [...packages].toSorted().map((one) => {
    const at = one.lastIndexOf('@');
    const [name, version] = [one.slice(0, at), one.slice(at + 1)];
    const purl = `pkg:npm/${name.replace('@', '%40')}@${encodeURIComponent(version)}`;
    return { type: 'library', name, version, purl };
  });
}
