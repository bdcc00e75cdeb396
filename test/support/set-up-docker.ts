/**
 * Runs once before the tests on Docker (jest's globalSetup). The tests get the current Compose, as the lab's users do.
 * Without a registry, projects build on the local image.
 */
import { connectEngine } from '../../chaos/backends/docker/engine.ts';
import { findLocalBaseImage } from '../../chaos/backends/docker/image.ts';
import { makeDirectoryOfRun } from '../../chaos/test/support/directory.ts';
import { checkProgram } from '../../chaos/test/support/requirements.ts';
import { createDockerConfig } from './compose-versions.ts';

export default async function setUpDocker(): Promise<void> {
  makeDirectoryOfRun();
  const base = await findLocalBaseImage(await connectEngine());
  if (base !== null) process.env['AETHEL_BASE_IMAGE'] = base;

  // `connectEngine` has set DOCKER_HOST, so the new configuration needs no context.
  if (checkProgram('micromamba').isMet) process.env['DOCKER_CONFIG'] = createDockerConfig('current');
  else console.warn('\nWithout micromamba, the tests use the installed Compose instead of the current one.');
}
