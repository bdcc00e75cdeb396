/** A real nginx or HAProxy in front of nodes. It has Debian's default settings, except those that need root. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { delimiter, join } from 'node:path';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { freePort, until } from './node-process.ts';
import type { Requirement } from '../../chaos/test/support/requirements.ts';

export type Program = 'nginx' | 'haproxy';

export interface Balancer {
  /** The API is here, and also under `/kv`. */
  readonly url: string;
  close(): Promise<void>;
}

/** Debian leaves /usr/sbin out of a user's path. */
const env = { PATH: `${process.env['PATH']}${delimiter}/usr/sbin` };

export function checkBalancer(program: Program): Requirement {
  const isMet = process.platform !== 'win32' && spawnSync(program, ['-v'], { env }).status === 0;
  return { description: program, isMet };
}

/** @param more one more line of settings */
export async function startBalancer(program: Program, urls: readonly string[], more = ''): Promise<Balancer> {
  const directory = newDirectory();
  const port = await freePort();
  const file = join(directory, 'balancer.conf');
  const hosts = urls.map((url) => new URL(url).host);
  writeFileSync(file, (program === 'nginx' ? nginxSettings : haproxySettings)(port, hosts, more));
  const args = program === 'nginx' ? ['-p', directory, '-e', 'error.log', '-c', file] : ['-db', '-f', file];
  const child = spawn(program, args, { env, stdio: ['ignore', 'ignore', 'inherit'] });
  const exit = once(child, 'exit');
  await until(async () => {
    const socket = connect(port, '127.0.0.1');
    return once(socket, 'connect').finally(() => socket.destroy());
  }, []);
  return {
    url: `http://127.0.0.1:${port}`,
    async close() {
      child.kill('SIGKILL');
      await exit;
    },
  };
}

function nginxSettings(port: number, hosts: readonly string[], more: string): string {
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (name) => `${name}_temp_path ${name};`,
  );
  return `
    daemon off;
    master_process off;
    pid nginx.pid;
    error_log error.log;
    events {}
    http {
      access_log off;
      gzip on;
      ${temporary.join(' ')}
      ${more}
      upstream aethel { ${hosts.map((host) => `server ${host};`).join(' ')} }
      server {
        listen 127.0.0.1:${port};
        location / { proxy_pass http://aethel; }
        location /kv/ { proxy_pass http://aethel/; }
      }
    }\n`;
}

function haproxySettings(port: number, hosts: readonly string[], more: string): string {
  return `
    defaults
      mode http
      timeout connect 5000
      timeout client 50000
      timeout server 50000
    listen aethel
      bind 127.0.0.1:${port}
      http-request replace-path ^/kv(/.*) \\1
      ${more}
      ${hosts.map((host, at) => `server node${at} ${host}`).join('\n')}\n`;
}
