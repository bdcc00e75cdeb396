/**
 * One question to one node: an HTTP request, some text over TCP, a bare connection, or a command in its container. Each
 * kind gives one text as its answer, and regular expressions say what that text means:
 *
 *   http      the status, a blank, the body       `200 {"value":"7"}`
 *   tcp       all data received, up to `until`    `+OK\r\n`
 *   connect   a fixed word                        `open`
 *   command   the exit code, a blank, the output  `0 PONG`
 */
import { once } from 'node:events';
import http from 'node:http';
import { connect, isIP } from 'node:net';
import type { Socket } from 'node:net';
import tls from 'node:tls';
import { z } from 'zod';
import { untilAborted } from '../core/util/poll.ts';
import type { AdapterNode } from '../workloads/adapter/adapter-types.ts';
import { Name } from '../core/util/files.ts';
import { fill } from './template.ts';
import type { Variables } from './template.ts';

const Text = z.string().max(20_000);

/** `.` also matches line ends. */
export const Pattern = Text.transform((source, context) => {
  try {
    return new RegExp(source, 's');
  } catch (error) {
    context.addIssue({ code: 'custom', message: (error as Error).message });
    return z.NEVER;
  }
});

export const PROBE_FIELDS = {
  port: Name.optional().describe('the role of the port; default: that of the clients'),
  http: z
    .string()
    .regex(/^(GET|HEAD|PUT|POST|PATCH|DELETE) \/\S{0,2000}$/, 'must be a method and a path, like GET /health')
    .optional(),
  headers: z.record(z.string().regex(/^[\w-]{1,100}$/), Text).optional(),
  body: Text.optional().describe('the HTTP request body; for tcp, the variable {{body}}'),
  tcp: Text.optional().describe('what is sent'),
  until: Pattern.optional().describe(
    'the answer over TCP is complete when it matches; default: at the close',
  ),
  connect: z.literal(true).optional().describe('only checks that the port is open'),
  tls: z
    .union([z.boolean(), z.literal('insecure')], 'must be true, false or insecure')
    .optional()
    .describe('true: the certificate must fit the header Host, or else localhost. insecure: any certificate'),
  command: z.array(Text).min(1).max(100).optional(),
  ok: Pattern.optional().describe('default: status 2xx, exit code 0, any answer over TCP'),
};

export const isOneKind = (probe: Pick<Probe, 'http' | 'tcp' | 'connect' | 'command'>): boolean =>
  [probe.http, probe.tcp, probe.connect, probe.command].filter((way) => way !== undefined).length === 1;
export const ONE_KIND = 'needs exactly one of http, tcp, connect and command';

const Fields = z.strictObject(PROBE_FIELDS);
export type Probe = z.infer<typeof Fields>;
export const Probe = Fields.refine(isOneKind, ONE_KIND);

/** A guess: enough for a listing of tens of thousands of keys. */
const ANSWER_BYTES_MAX = 8_388_608;

/** @returns the answer. Rejects when none comes before the signal; `code` is ECONNREFUSED if nothing was sent */
export async function ask(
  node: AdapterNode,
  probe: Probe,
  given: Variables,
  signal: AbortSignal,
): Promise<string> {
  const body = fill(probe.body ?? '', { ...given, node: node.name });
  const filled = (text: string): string => fill(text, { ...given, node: node.name, body });
  if (probe.command !== undefined) {
    const { exitCode, output } = await untilAborted(node.exec(probe.command.map(filled)), signal);
    return `${exitCode} ${output}`;
  }
  if (probe.connect && !probe.tls) {
    // From this machine, the engine's proxy accepts a connection even if nobody listens behind it.
    if (await untilAborted(node.listens(probe.port, signal), signal)) return 'open';
    throw Object.assign(new Error('nobody listens'), { code: 'ECONNREFUSED' });
  }
  const endpoint = node.endpoint(probe.port);
  const headers = Object.entries(probe.headers ?? {}).map(([name, text]) => [name, filled(text)] as const);
  const open = (): Socket => {
    const socket = connect({ ...endpoint, signal, noDelay: true });
    if (!probe.tls) return socket;
    const [, host = 'localhost'] = headers.find(([name]) => name.toLowerCase() === 'host') ?? [];
    const name = host.replace(/:\d+$/, '');
    return tls.connect({
      socket,
      host: name,
      ...(!isIP(name) && { servername: name }),
      rejectUnauthorized: probe.tls === true,
    });
  };
  if (probe.http === undefined) {
    const socket = open();
    if (probe.tcp === undefined)
      return once(socket, 'secureConnect')
        .then(() => 'open')
        .finally(() => socket.destroy());
    socket.write(filled(probe.tcp));
    return textOf(socket, probe.until);
  }
  const [method, path] = filled(probe.http).split(' ');
  const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
    // No keep-alive: on a reused connection, an unsent request looks the same as a lost answer.
    const options = {
      ...endpoint,
      method,
      path,
      headers: Object.fromEntries(headers),
      createConnection: open,
      signal,
    };
    const request = http.request(options, resolve).on('error', reject);
    // Node adds no length to the body of a GET or a DELETE.
    if (body !== '' && !request.headersSent && !request.hasHeader('transfer-encoding'))
      request.setHeader('content-length', Buffer.byteLength(body));
    request.end(body);
  });
  return `${response.statusCode} ${await textOf(response)}`;
}

export function isOk(probe: Probe, answer: string): boolean {
  if (probe.ok !== undefined) return probe.ok.test(answer);
  if (probe.tcp !== undefined || probe.connect) return answer !== '';
  return (probe.command === undefined ? /^2\d\d / : /^0 /).test(answer);
}

/** The texts of a probe that may contain placeholders. */
export function templatesOf({
  http: request,
  headers = {},
  body,
  tcp,
  command = [],
}: Probe): readonly string[] {
  return [request, body, tcp, ...Object.values(headers), ...command].filter((text) => text !== undefined);
}

/** Leaving the loop closes the stream. */
async function textOf(stream: NodeJS.ReadableStream, until?: RegExp): Promise<string> {
  let text = '';
  for await (const chunk of stream.setEncoding('utf8')) {
    text += String(chunk);
    if (until?.test(text) === true) return text;
    if (text.length > ANSWER_BYTES_MAX)
      throw new Error(`the answer is longer than ${ANSWER_BYTES_MAX} bytes`);
  }
  if (until !== undefined) throw new Error(`closed after ${JSON.stringify(text.slice(-100))}`);
  return text;
}
