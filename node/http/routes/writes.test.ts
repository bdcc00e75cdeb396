import type { IncomingMessage } from 'node:http';
import { FakeLattice } from '../../../test/support/fake-lattice.ts';
import type { HttpProblem } from '../../errors.ts';
import { performWrite } from './writes.ts';

it('says that a stopping node wrote nothing, so that a conditional write may go to another node', async () => {
  const context = { api: new FakeLattice(), closingSignal: AbortSignal.abort() };
  const attempt = async (): Promise<unknown> => performWrite(context, {} as IncomingMessage, [], null, null);
  const problem = (await attempt().catch((error: unknown) => error)) as HttpProblem;
  expect(JSON.parse(problem.toJsonText())).toMatchObject({ status: 503, accepted: false });
});
