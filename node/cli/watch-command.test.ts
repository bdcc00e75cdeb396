import { Readable } from 'node:stream';
import { RefusedError } from '../errors.ts';
import type { CommandContext } from './command.ts';
import { WATCH_COMMAND } from './watch-command.ts';

it('waits for a node that starts, but ends when its token is refused', async () => {
  const statuses = [200, 503, 401];
  const requestStream = async (): Promise<Readable> => {
    const status = statuses.shift() ?? 0;
    if (status === 200) return Readable.from([]);
    throw new RefusedError('refused', status);
  };
  const warn = (): void => {
    if (statuses.length === 0) throw new Error('it tries again after the refusal');
  };
  const call = {
    getOption: () => undefined,
    hasFlag: () => false,
    createClient: () => ({ requestStream }),
    warn,
  } as unknown as CommandContext;
  await expect(WATCH_COMMAND.run(call)).rejects.toMatchObject({ status: 401 });
}, 60_000);
