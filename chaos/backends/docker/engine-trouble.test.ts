import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { Server } from 'node:http';
import { createServer as createSocketServer } from 'node:net';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { diagnoseDefaultSockets, findDockerHostTrouble } from './engine-trouble.ts';
import type { EngineTrouble } from './engine-trouble.ts';
import { newDirectory } from '../../test/support/directory.ts';
import { needs, UNIX_SOCKETS } from '../../test/support/requirements.ts';

describe('an engine that is not to be reached', () => {
  const directory = newDirectory();
  const at = (DOCKER_HOST: string): Promise<EngineTrouble | null> => findDockerHostTrouble({ DOCKER_HOST });

  it.each(['tcp//192.0.2.1', '127.0.0.1:2375', '/var/run/docker.sock', 'unix://', 'tcp://'])(
    'by the address %s, which is none',
    async (address) => {
      expect((await at(address))?.description).toMatch(/which (is not an address like|has no) /);
    },
  );

  it('by a scheme that the lab does not speak, and without repeating a password', async () => {
    const trouble = await at('ssh://somebody:hunter2@192.0.2.1');
    expect(trouble?.description).toContain('the lab cannot connect to an engine over ssh://');
    expect(JSON.stringify(trouble)).not.toContain('hunter2');
  });

  needs(UNIX_SOCKETS).it('by a socket that is missing, or no socket, or that nobody listens at', async () => {
    expect((await at(`unix://${directory}/none.sock`))?.description).toContain('that socket does not exist');
    const file = path.join(directory, 'file');
    writeFileSync(file, '');
    expect((await at(`unix://${file}`))?.description).toContain(`${file} is not a socket`);
    const dead = path.join(directory, 'dead.sock');
    const die = `
      const end = () => process.kill(process.pid, 'SIGKILL');
      require('net').createServer().listen(${JSON.stringify(dead)}, end)`;
    expect(spawnSync(process.execPath, ['--eval', die]).signal).toBe('SIGKILL');
    expect((await at(`unix://${dead}`))?.description).toContain(`nothing is listening at ${dead}`);
  });

  it('by a port where nobody listens, and a name that does not resolve', async () => {
    const server = createSocketServer().listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    server.close();
    await once(server, 'close');
    expect((await at(`tcp://127.0.0.1:${port}`))?.description).toContain(
      `nothing is listening at 127.0.0.1:${port}`,
    );
    expect((await at('tcp://engine.invalid:2375'))?.description).toContain(
      'the name engine.invalid does not resolve',
    );
  });

  it('because somebody else answers, or because it wants TLS', async () => {
    const asked = async (status: number): Promise<string | undefined> => {
      const server = createServer((_request, response) => response.writeHead(status).end());
      const address = await listening(server);
      const trouble = await at(address).finally(() => server.close());
      return trouble === null ? undefined : `${trouble.description}: ${trouble.remedy}`;
    };
    expect(await asked(200)).toContain('is not a Docker engine (200)');
    expect(await asked(400)).toContain('requires TLS: set DOCKER_TLS_VERIFY=1');
  });

  needs(UNIX_SOCKETS).it('because this user may not use its socket, and names the group that may', () => {
    const socket = path.join(directory, 'docker.sock');
    const module = fileURLToPath(new URL('engine-trouble.ts', import.meta.url));
    const program = `
      import { createServer } from 'node:net';
      import { chmodSync } from 'node:fs';
      import { findDockerHostTrouble } from ${JSON.stringify(module)};
      createServer().listen(${JSON.stringify(socket)}, async () => {
        chmodSync(${JSON.stringify(socket)}, 0);
        if (process.getuid() === 0) process.setuid(65534);
        const env = { DOCKER_HOST: ${JSON.stringify(`unix://${socket}`)} };
        console.log(JSON.stringify(await findDockerHostTrouble(env)));
        process.exit();
      });`;
    chmodSync(directory, 0o755);
    const said = execFileSync(process.execPath, ['--input-type=module', '--eval', program], {
      timeout: 20_000,
    });
    const { description, remedy } = JSON.parse(said.toString()) as EngineTrouble;
    expect(description).toMatch(/user \d+ has no permission to use .*docker\.sock/);
    expect(remedy).toMatch(/usermod -aG \w+ \$USER/);
  });
});

it('finds no fault with an engine that answers, or with an address that is not set', async () => {
  const server = createServer((_request, response) => response.setHeader('Api-Version', '1.45').end('OK'));
  const address = await listening(server);
  expect(await findDockerHostTrouble({ DOCKER_HOST: address }).finally(() => server.close())).toBeNull();
  expect(await findDockerHostTrouble({ DOCKER_HOST: '' })).toBeNull();
});

it('has a way out where DOCKER_HOST says nothing', async () => {
  const { description, remedy } = await diagnoseDefaultSockets({});
  expect(description).toMatch(/^no Docker engine: /);
  expect(remedy).toMatch(/start (Docker|it)/);
});

async function listening(server: Server): Promise<string> {
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return `tcp://127.0.0.1:${(server.address() as AddressInfo).port}`;
}
