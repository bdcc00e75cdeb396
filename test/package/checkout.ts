/** A copy of this repository in which the lab comes from its tarball, and not from the workspace. */
import { mkdirSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import path from 'node:path';
import { extract } from 'tar';
import { newClone, ROOT } from '../support/new-machine.ts';

/** @returns the directory of the copy, which has no folder chaos/ */
export async function copyCheckoutWithLab(tarball: string): Promise<string> {
  const checkout = newClone('aethel-lattice').cwd;
  rmSync(path.join(checkout, 'chaos'), { recursive: true });

  const packages = path.join(checkout, 'node_modules');
  const lab = path.join(packages, 'aethel-chaos');
  mkdirSync(lab, { recursive: true });
  await extract({ file: tarball, cwd: lab, strip: 1 });

  // The links of the workspaces are left out, because they lead back to this repository.
  const installed = path.join(ROOT, 'node_modules');
  for (const name of readdirSync(installed).filter((entry) => !entry.startsWith('aethel-')))
    symlinkSync(path.join(installed, name), path.join(packages, name), 'junction');
  return checkout;
}
