import http from 'node:http';
import type { Command } from '../room/commands.ts';
import { TOKEN_HEADER } from '../room/commands.ts';
import { createEmptyRoomView } from '../room/reducer.ts';
import { EventFeed } from './event-feed.ts';
import { listenOnFirstFreePort, createRoomApp, RoomRefusal } from './server.ts';
import type { RoomServer } from './server.ts';

const TOKEN = 'the-token-of-this-start';
const PAGE = new Map([
  ['/index.html', { type: 'text/html', body: Buffer.from('<p>page</p>') }],
  ['/assets/a-1.js', { type: 'text/javascript', body: Buffer.from('1') }],
]);

describe('the control room over HTTP', () => {
  let server: RoomServer;
  let done: Command[] = [];
  const feed = new EventFeed(() => createEmptyRoomView(0, 'processes'));

  beforeAll(async () => {
    const handlers = {
      execute: async (command: Command) => {
        if (command.do === 'stop-tour') throw new RoomRefusal('no tour', 'sem roteiro');
        if (command.do === 'conflict')
          throw new RoomRefusal('Two running nodes are needed.', 'São necessários dois nós em execução.');
        if (command.do === 'settle') throw new Error('the lab is on fire');
        done.push(command);
      },
      evidencePackPaths: [`${import.meta.dirname}/server.ts`, import.meta.filename],
    };
    server = await listenOnFirstFreePort(
      createRoomApp({ pageFiles: PAGE, feed, handlers }, { token: TOKEN, allowedHosts: ['room.example'] }),
      '127.0.0.1',
      [0],
    );
  });
  beforeEach(() => {
    done = [];
  });
  afterAll(async () => {
    feed.close();
    await server.close();
  });

  it('serves the page under a policy that lets no foreign script in', async () => {
    const answer = await ask('GET', '/');
    expect(answer.body).toBe('<p>page</p>');
    expect(answer.headers['content-security-policy']).toMatch(/default-src 'none'.*frame-ancestors 'none'/);
    expect(answer.headers['cache-control']).toBe('no-store');
    expect((await ask('GET', '/assets/a-1.js')).headers['cache-control']).toMatch(/immutable/);
    expect((await ask('GET', '/assets/../../package.json')).status).toBe(404);
  });

  it('carries a command out', async () => {
    expect((await post({ do: 'kill', node: 'node1' })).status).toBe(200);
    expect(done).toEqual([{ do: 'kill', node: 'node1' }]);
  });

  it.each([
    ['an unknown command', { do: 'format-disk' }],
    ['a field too many', { do: 'kill', node: 'node1', hard: true }],
    ['no node', { do: 'kill' }],
    ['nobody', { do: 'cut', nodes: [], lung: 'p2p' }],
    ['an unknown lung', { do: 'cut', nodes: ['node1'], lung: 'smtp' }],
    ['one side only', { do: 'partition', groups: [['node1']], lung: 'both' }],
    ['a value that is too long', { do: 'write', node: 'node1', key: 'k', value: 'x'.repeat(2000) }],
  ])('refuses %s with 400, and does nothing', async (_, command) => {
    const answer = await post(command);
    expect(answer.status).toBe(400);
    expect(answer.headers['content-type']).toMatch(/problem\+json/);
    expect(done).toEqual([]);
  });

  it('refuses what is no JSON, and what is too large', async () => {
    expect((await ask('POST', '/room/command', own(), 'no json')).status).toBe(400);
    expect((await ask('POST', '/room/command', own(), `"${'x'.repeat(100_000)}"`)).status).toBe(413);
  });

  it('says why when a command cannot be done now, and when the lab itself failed', async () => {
    expect(await post({ do: 'stop-tour' })).toMatchObject({
      status: 409,
      body: expect.stringContaining('no tour'),
    });
    expect(await post({ do: 'settle' })).toMatchObject({
      status: 500,
      body: expect.stringContaining('on fire'),
    });
  });

  it.each([
    ['pt-BR', 'dois nós'],
    ['en', 'Two running nodes'],
    ['de', 'Two running nodes'],
  ])('words a refusal for a page in %s', async (language, words) => {
    const headers = { ...own(), 'accept-language': language };
    expect((await ask('POST', '/room/command', headers, '{"do":"conflict"}')).body).toContain(words);
  });

  it.each([
    ['the token', { [TOKEN_HEADER]: 'wrong' }],
    ['the origin', { origin: 'http://evil.example' }],
    ['the host', { host: 'evil.example' }],
  ])('does nothing where %s is wrong', async (_, wrong) => {
    const answer = await ask('POST', '/room/command', { ...own(), ...wrong }, '{"do":"heal-all"}');
    expect(answer.status).toBe(403);
    expect(done).toEqual([]);
  });

  it('shows a foreign name neither the page nor the events with their token nor the evidence', async () => {
    for (const path of ['/', '/room/events', '/room/evidence']) {
      const answer = await ask('GET', path, { host: `evil.example:${server.port}` });
      expect(answer.status).toBe(403);
      expect(answer.body).not.toContain(TOKEN);
    }
  });

  it.each([
    'http://localhost:7777',
    'http://localhost',
    'http://[::1]:1',
    'http://127.0.0.2:80',
    'https://room.example',
  ])('can be steered through a forward at %s', async (origin) => {
    const headers = { ...own(), origin, host: origin.replace(/.*\//, '') };
    expect((await ask('POST', '/room/command', headers, '{"do":"heal-all"}')).status).toBe(200);
  });

  it('names the option that allows another name', async () => {
    expect((await ask('GET', '/', { host: 'other.example' })).body).toContain('--allow-host');
  });

  it('hands the evidence out as a file', async () => {
    const answer = await ask('GET', '/room/evidence');
    expect(answer.headers['content-disposition']).toMatch(/attachment.*server\.test\.ts/);
    expect(answer.body).toContain('hands the evidence out');
  });

  it('hands an earlier pack out by its name, and no other file', async () => {
    const answer = await ask('GET', '/room/evidence/server.ts');
    expect(answer.headers['content-disposition']).toMatch(/attachment.*server\.ts/);

    for (const fileName of ['room.ts', '..%2Fbuild.ts'])
      expect((await ask('GET', `/room/evidence/${fileName}`)).status).toBe(404);
  });

  it('answers other methods with 405 and other paths with 404', async () => {
    expect((await ask('PUT', '/room/command', own())).status).toBe(405);
    expect((await ask('GET', '/room/nothing')).status).toBe(404);
  });

  it('takes the next port where one is taken', async () => {
    const second = await listenOnFirstFreePort(
      createRoomApp({ pageFiles: PAGE, feed, handlers: never }, { token: '', allowedHosts: [] }),
      '127.0.0.1',
      [server.port, 0],
    );
    expect(second.port).not.toBe(server.port);
    await second.close();
  });

  function own(): Record<string, string> {
    const host = `127.0.0.1:${server.port}`;
    return { host, origin: `http://${host}`, [TOKEN_HEADER]: TOKEN, 'content-type': 'application/json' };
  }

  function post(command: unknown): Promise<Answer> {
    return ask('POST', '/room/command', own(), JSON.stringify(command));
  }

  function ask(
    method: string,
    path: string,
    headers: Readonly<Record<string, string>> = {},
    body = '',
  ): Promise<Answer> {
    return new Promise((resolve, reject) => {
      const request = http.request(
        { host: '127.0.0.1', port: server.port, method, path, headers, agent: false },
        (response) => {
          let text = '';
          response.setEncoding('utf8').on('data', (part: string) => {
            text += part;
          });
          response.on('end', () =>
            resolve({ status: response.statusCode ?? 0, headers: response.headers, body: text }),
          );
        },
      );
      request.on('error', reject);
      request.end(body);
    });
  }
});

interface Answer {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly body: string;
}

const never = {
  execute: async (): Promise<void> => undefined,
  evidencePackPaths: [],
};
