/** Whatever a parser does, the proxy neither changes nor blocks the traffic. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import net from 'node:net';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { serialize } from 'pg-protocol';
import { extract } from 'tar';
import type { ConnectionParser, WireProtocol } from '../../core/wire-protocol.ts';
import { newDirectory } from '../../test/support/directory.ts';
import { expectToSurviveFuzzing, HOST, useParsingLinks } from '../../test/support/parsing-link.ts';
import type { Transcript } from '../../test/support/parsing-link.ts';
import { MessageSplitter } from './message-splitter.ts';
import { getProxyProgramArchive, PROXY_MAIN_FILE } from './program-archive.ts';
import { loadProtocols } from './protocols/index.ts';
import { PROXY_NODE_FLAGS } from './remote-proxy.ts';

const fromText = (content: string): Buffer => Buffer.from(content, 'latin1');
const toMysqlPacket = (sequenceNumber: number, payload: string): Buffer =>
  Buffer.from([payload.length, 0, 0, sequenceNumber, ...fromText(payload)]);
const MYSQL_OK = '\0\x01\0\x02\0\0\0';

/** A short conversation in each protocol of a database. chaos/test/protocols does the same with real drivers. */
const TRANSCRIPTS: Readonly<Record<string, Transcript>> = {
  'startup, INSERT INTO a': [
    ['toTarget', serialize.startup({ user: 'lab' })],
    ['toDialler', fromText('R\0\0\0\x08\0\0\0\0Z\0\0\0\x05I')],
    [
      'toTarget',
      Buffer.concat([
        serialize.parse({ text: 'insert into a values ($1)' }),
        serialize.bind({ values: ['b'] }),
        serialize.execute(),
        serialize.sync(),
      ]),
    ],
    ['toDialler', fromText('C\0\0\0\x0fINSERT 0 1\0Z\0\0\0\x05I')],
  ],
  'login, DELETE FROM a': [
    ['toDialler', toMysqlPacket(0, `\n8.0\0${'\x01'.repeat(15)}${'\0'.repeat(20)}`)],
    ['toTarget', toMysqlPacket(1, `\x01${'\0'.repeat(35)}`)],
    ['toDialler', toMysqlPacket(2, MYSQL_OK)],
    ['toTarget', toMysqlPacket(0, '\x03delete from a')],
    ['toDialler', toMysqlPacket(1, MYSQL_OK)],
  ],
  'AUTH, CLIENT SETNAME': [
    [
      'toTarget',
      fromText('*2\r\n$4\r\nauth\r\n$6\r\nsesame\r\n*3\r\n$6\r\nclient\r\n$7\r\nsetname\r\n$1\r\na\r\n'),
    ],
    ['toDialler', fromText('+OK\r\n%1\r\n:1\r\n*1\r\n$-1\r\n')],
  ],
};

const fail = (): never => {
  throw new Error('a planted bug');
};
const BROKEN_PARSERS: Readonly<Record<string, ConnectionParser['parseClientData']>> = {
  throws: fail,
  'always needs more data': () => null,
  'returns an empty frame': () => ({ length: 0 }),
  'returns no length': () => ({ length: Number.NaN }),
  'returns an endless frame': () => ({ length: 2 ** 40, request: { name: 'a', kind: 'read' } }),
  'returns a request without a name': () => ({ length: 1, request: { errors: null } as never }),
};

const openLink = useParsingLinks();
const server = net.createServer({ allowHalfOpen: true }, (socket) =>
  socket.on('error', () => undefined).pipe(socket),
);
const getServerPort = (): number => (server.address() as net.AddressInfo).port;
beforeAll(() => once(server.listen(0, HOST), 'listening'));
afterAll(() => {
  server.close();
});

it.each(Object.entries(TRANSCRIPTS))(
  'passes every byte of a damaged conversation with %s',
  async (names, transcript) => {
    const splitter = new MessageSplitter(await loadProtocols());
    const segments = transcript.flatMap(([direction, chunk]) =>
      splitter.split(direction, chunk, { holdsIncompleteFrame: true }),
    );

    expect(
      segments.flatMap((segment) => (segment.type === 'request' ? segment.parsed?.name : [])).join(', '),
    ).toBe(names);
    await expectToSurviveFuzzing(transcript);
  },
);

it.each(Object.entries(BROKEN_PARSERS))(
  'forwards a request and its response if the parser %s',
  async (_, parse) => {
    const parser = { parseClientData: parse, parseServerData: parse };
    const link = await openLink(getServerPort(), {
      protocols: [{ name: 'broken', recognize: () => true, createParser: () => parser }],
    });

    await expectEcho(link.port);
  },
);

it.each([fail, () => null])(
  'forwards the data if the recognition throws or never decides (%#)',
  async (recognize) => {
    const protocol: WireProtocol = { name: 'broken', recognize, createParser: fail };
    const link = await openLink(getServerPort(), { protocols: [protocol] });

    await expectEcho(link.port);
    expect(link.names).toEqual(['unparsed']);
  },
);

it('writes no error of a database into another protocol', async () => {
  const link = await openLink(getServerPort());
  link.inject({ error: 'deadlock' });

  await expectEcho(link.port);
});

it("loads a user's protocol, and injects its errors", async () => {
  const source = `export default {
    name: 'lines',
    recognize: (data, sender) => sender === 'client',
    createParser() {
      const requests = [];
      const findLength = (data) => data.indexOf('\\n') + 1;
      const createResponse = () => Buffer.from('wait\\n');
      const errors = { loading: () => ({ substitute: Buffer.from('noop\\n'), createResponse }) };
      return {
        parseClientData(data) {
          if (findLength(data) === 0) return null;
          requests.push({ name: String(data).split(/\\s/)[0], kind: 'read', errors });
          return { length: findLength(data), request: requests.at(-1) };
        },
        parseServerData: (data) =>
          findLength(data) === 0 ? null : { length: findLength(data), request: requests.shift(), isLast: true },
      };
    },
  };`;
  const link = await openLink(getServerPort(), {
    protocols: await loadProtocols([source]),
    splitsBytes: true,
  });
  link.inject({ error: 'loading', request: 'put' });

  expect(await text(net.connect(link.port, HOST).end('get a\nput b\nput c\n'))).toBe('get a\nwait\nput c\n');
});

it.each([
  ["import 'left-pad';", 'it cannot be imported'],
  ['export default {};', 'its default export must have a name'],
])('refuses the module %s as a protocol', async (source, message) => {
  await expect(loadProtocols([source])).rejects.toThrow(message);
});

it('packs everything that the proxy program imports', async () => {
  const directory = newDirectory();
  await extract({ input: await getProxyProgramArchive(), cwd: directory });

  const output = execFileSync(
    process.execPath,
    [...PROXY_NODE_FLAGS, path.join(directory, PROXY_MAIN_FILE)],
    {
      input: '{"rules":[],"masks":{}}\n',
    },
  );

  expect(JSON.parse(String(output))).toEqual({ applied: true, sentAt: expect.any(Number) });
});

/** The client keeps its side open, because a close would release the data anyway. */
async function expectEcho(port: number): Promise<void> {
  const socket = net.connect(port, HOST);
  socket.write('ping');

  let response = '';
  for await (const chunk of socket) {
    response += String(chunk);
    if (response.length >= 'ping'.length) break;
  }
  expect(response).toBe('ping');
}
