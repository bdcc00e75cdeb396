import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseDockerfile, THIS_CHECKOUT } from './build.ts';

describe('how a checkout starts its node', () => {
  it('is read from ENTRYPOINT and ENV, without the addresses of the container', () => {
    const dockerfile = [
      '# ENV IN_A_COMMENT=1',
      'ENV NODE_OPTIONS="--a=4 --b"',
      'ENV NODE_ENV=production \\',
      '    AETHEL_HTTP_PORT=8000 \\',
      '    AETHEL_LOG_FORMAT=json',
      'RUN export IN_A_BUILD_STEP=1',
      'ENTRYPOINT ["node", "--c=4", "/app/main.mjs"]',
    ];
    expect(parseDockerfile(dockerfile.join('\n'))).toEqual({
      flags: ['--c=4'],
      program: 'main.mjs',
      env: { NODE_OPTIONS: '--a=4 --b', NODE_ENV: 'production', AETHEL_LOG_FORMAT: 'json' },
    });
  });

  it('is not guessed where a script starts it', () => {
    expect(() => parseDockerfile('ENTRYPOINT ["sh", "/start.sh"]')).toThrow('ENTRYPOINT');
  });

  it('can be read from our own Dockerfile', () => {
    expect(parseDockerfile(readFileSync(join(THIS_CHECKOUT, 'Dockerfile'), 'utf8'))).toMatchObject({
      program: 'aethel-node.mjs',
      env: { NODE_ENV: 'production' },
    });
  });
});
