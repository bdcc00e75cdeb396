/** Runs once before the tests on Docker (jest's globalSetup). Without a registry, projects build on the local image. */
import { connectEngine } from '../../chaos/backends/docker/engine.ts';
import { findLocalBaseImage } from '../../chaos/backends/docker/image.ts';
import { makeDirectoryOfRun } from '../../chaos/test/support/directory.ts';

export default async function setUpDocker(): Promise<void> {
  makeDirectoryOfRun();
  const base = await findLocalBaseImage(await connectEngine());
  if (base !== null) process.env['AETHEL_BASE_IMAGE'] = base;
}
