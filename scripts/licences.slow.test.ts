import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, readdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { createLicenceNotice } from './licences.ts';
import { newDirectory } from '../chaos/test/support/directory.ts';

const BUILD = fileURLToPath(new URL('build.ts', import.meta.url));

let directory: string;
beforeEach(() => {
  directory = newDirectory();
});

describe('the NOTICE beside the bundle', () => {
  it('has the licences of what is bundled, of what is copied, and of C libraries inside', () => {
    execFileSync(process.execPath, [BUILD, directory]);
    const notice = readFileSync(path.join(directory, 'NOTICE'), 'utf8');
    for (const name of ['express', 'libp2p', '@libp2p/gossipsub', 'winston', 'zod', 'lmdb', 'msgpackr']) {
      expect(notice).toMatch(new RegExp(`^${name}@\\d`, 'm'));
    }
    expect(notice).toContain('The OpenLDAP Public License');
    expect(notice).toContain('Frank Denis');
    expect(notice).toContain('Apache License\n');
    const sections = notice.split(/\n={80}\n/).slice(1);
    expect(sections.filter((section) => section.length < 200)).toEqual([]);
    expect(readdirSync(directory)).toContain('aethel-node.mjs');
  });

  it('gives a package without a licence file the text of the licence that it declares', () => {
    const notice = createLicenceNotice([installed({ name: 'bare', license: 'MIT', author: 'Ada' })]);
    expect(notice).toMatch(/^bare@1\.0\.0\n\nMIT License\n\nCopyright \(c\) Ada\n\nPermission is hereby/m);
  });

  it('refuses a package whose licence nobody knows', () => {
    expect(() => createLicenceNotice([installed({ name: 'odd', license: 'Custom' })])).toThrow(
      /odd .* declares Custom/,
    );
    expect(() => createLicenceNotice([installed({ name: 'none' })])).toThrow(/none .* declares no licence/);
  });
});

function installed(manifest: {
  readonly name: string;
  readonly license?: string;
  readonly author?: string;
}): string {
  const target = path.join(directory, manifest.name);
  mkdirSync(target);
  writeFileSync(path.join(target, 'package.json'), JSON.stringify({ version: '1.0.0', ...manifest }));
  return target;
}
