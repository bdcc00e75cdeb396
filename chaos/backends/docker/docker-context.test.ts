import { execFileSync, spawnSync } from 'node:child_process';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { newDirectory } from '../../test/support/directory.ts';
import { checkProgram, needs, UNIX_SOCKETS } from '../../test/support/requirements.ts';
import { findSelectedEngine } from './docker-context.ts';

const MAIN = fileURLToPath(new URL('../../main.ts', import.meta.url));

it('spells a named pipe so that it survives as a URL', async () => {
  const selected = await findSelectedEngine({ DOCKER_HOST: 'npipe:////./pipe/dockerDesktopLinuxEngine' });

  const { pathname } = new URL(selected?.variables.DOCKER_HOST ?? '');
  expect(path.win32.normalize(pathname)).toBe(String.raw`\\.\pipe\dockerDesktopLinuxEngine`);
});

it("takes the certificates from Docker's directory if no variable names another one", async () => {
  const env = { DOCKER_HOST: 'tcp://192.0.2.1:2376', DOCKER_TLS_VERIFY: 'yes', DOCKER_CONFIG: 'config' };

  const selected = await findSelectedEngine(env);

  expect(selected?.variables).toMatchObject({ DOCKER_TLS_VERIFY: '1', DOCKER_CERT_PATH: 'config' });
});

it('selects no engine where there is no docker command', async () => {
  expect(await findSelectedEngine({ PATH: newDirectory() })).toBeNull();
});

needs(checkProgram('docker'), UNIX_SOCKETS).describe('with Docker contexts', () => {
  let env: NodeJS.ProcessEnv;
  const runDocker = (...args: string[]): unknown => execFileSync('docker', args, { env, stdio: 'pipe' });

  beforeEach(() => {
    env = { PATH: process.env['PATH'], DOCKER_CONFIG: newDirectory() };
    runDocker('context', 'create', 'colima', '--docker', 'host=unix:///nowhere/colima.sock');
  });

  it('selects the usual socket in the default context', async () => {
    const variables = { DOCKER_HOST: 'unix:///var/run/docker.sock' };
    expect(await findSelectedEngine(env)).toEqual({ context: 'default', variables });
  });

  it('follows DOCKER_CONTEXT and `docker context use`', async () => {
    const expected = { context: 'colima', variables: { DOCKER_HOST: 'unix:///nowhere/colima.sock' } };
    expect(await findSelectedEngine({ ...env, DOCKER_CONTEXT: 'colima' })).toEqual(expected);

    runDocker('context', 'use', 'colima');
    expect(await findSelectedEngine(env)).toEqual(expected);
  });

  it('prefers DOCKER_HOST, as the docker command does', async () => {
    const variables = { DOCKER_HOST: 'tcp://192.0.2.1:2375' };
    Object.assign(env, variables, { DOCKER_CONTEXT: 'colima' });

    expect(String(runDocker('context', 'inspect'))).toContain(variables.DOCKER_HOST);
    expect(await findSelectedEngine(env)).toEqual({ context: null, variables });
  });

  it('names a context that does not exist', async () => {
    await expect(findSelectedEngine({ ...env, DOCKER_CONTEXT: 'gone' })).rejects.toThrow(
      /context "gone" does not exist.*docker context use/,
    );
  });

  it('does not fall back to another engine if that of the context is stopped', () => {
    const options = { env: { ...env, DOCKER_CONTEXT: 'colima', CI: 'true' }, encoding: 'utf8' } as const;

    const { status, stdout } = spawnSync(process.execPath, [MAIN, 'doctor'], options);

    expect(stdout).toMatch(/Docker context colima .* that socket does not exist: start that engine/);
    expect(status).toBe(3);
  });
});
