import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { noticeOf } from '../../scripts/licences.ts';
import { sampleResults } from '../../test/support/lab/sample-results.ts';
import { provenanceOf } from './provenance.ts';
import { LISTS, sbomOf } from './sbom.ts';

const IMAGE = { name: 'aethel/node:dev', id: `sha256:${'a'.repeat(64)}`, source: '58edb8d155baa44e' };

describe('the SBOM of an image', () => {
  const purlsOf = (files: Readonly<Record<string, string>>, env: readonly string[] = []) =>
    sbomOf(IMAGE, { files: new Map(Object.entries(files)), env }).components.flatMap(
      ({ purl }) => purl ?? [],
    );

  it("has Debian's installed packages, with their sources", () => {
    const status = [
      'Package: libstdc++6\nStatus: install ok installed\nArchitecture: amd64\nSource: gcc-12\nVersion: 12.2.0-14',
      'Package: gone\nStatus: deinstall ok config-files\nArchitecture: all\nVersion: 1',
      'Package: zlib1g\nStatus: hold ok installed\nArchitecture: all\nSource: zlib (1:1.2)\nVersion: 1:1.2+b1',
    ];
    const system = 'NAME="Debian GNU/Linux"\nVERSION_ID="12"\nID=debian\n';
    expect(purlsOf({ [LISTS.debian]: status.join('\n\n'), [LISTS.system]: system })).toEqual([
      'pkg:deb/debian/libstdc%2B%2B6@12.2.0-14?arch=amd64&distro=debian-12&upstream=gcc-12',
      'pkg:deb/debian/zlib1g@1%3A1.2%2Bb1?arch=all&distro=debian-12&upstream=zlib%401%3A1.2',
    ]);
  });

  it("has Node, and the packages that our build's NOTICE names", () => {
    const folders = ['@peculiar/x509', 'zod'].map((name) =>
      fileURLToPath(new URL(`../../node_modules/${name}`, import.meta.url)),
    );
    const [x509, zod] = folders.map(
      (folder) => (JSON.parse(readFileSync(`${folder}/package.json`, 'utf8')) as { version: string }).version,
    );
    expect(purlsOf({ [LISTS.npm]: noticeOf(folders) }, ['TOKEN=secret', 'NODE_VERSION=24.1.0'])).toEqual([
      'pkg:generic/node@24.1.0',
      `pkg:npm/%40peculiar/x509@${x509}`,
      `pkg:npm/zod@${zod}`,
    ]);
  });

  it('without any list is empty, and does not call that complete', () => {
    expect(sbomOf(IMAGE, { files: new Map(), env: [] })).toMatchObject({
      components: [],
      compositions: [{ aggregate: 'incomplete' }],
    });
  });
});

describe('the provenance of an image', () => {
  const results = sampleResults();
  const labels = {
    'org.opencontainers.image.version': '3.4',
    'org.opencontainers.image.source': 'https://ci:secret@git.example/db?key=secret',
    token: 'secret',
  };
  const inside = { createdAt: '2026-01-01T00:00:00Z', labels };

  it('of our own names the commit', () => {
    expect(provenanceOf(IMAGE, results, inside)).toMatchObject({
      subject: [{ digest: { sha256: 'a'.repeat(64) } }],
      predicate: {
        buildDefinition: { resolvedDependencies: [{ digest: { gitCommit: results.environment.commit } }] },
      },
    });
  });

  it('of a target claims neither a source nor a builder, and copies only the labels of its origin', () => {
    const text = JSON.stringify(provenanceOf(IMAGE, { ...results, target: 'etcd' }, inside));
    expect(text).toMatch(/image\.version":"3\.4".*builder:unknown/);
    expect(text).not.toMatch(/gitCommit|secret/);
  });
});
