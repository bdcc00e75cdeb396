/** Who may use the HTTP API, for the log at the start. */
import type { Config } from './config.ts';

export type Who = 'everybody' | 'clients with a token' | 'clients on this machine';

export function doorsOf({ api }: Pick<Config, 'api'>): Readonly<Record<'reads' | 'metrics' | 'writes', Who>> {
  const hasTokens = api.token !== null || api.tokens !== null;
  const readers = (isClosed: boolean): Who => (isClosed && hasTokens ? 'clients with a token' : 'everybody');
  return {
    reads: readers(api.closedReads),
    metrics: readers(api.closedMetrics),
    writes: hasTokens ? 'clients with a token' : api.insecure ? 'everybody' : 'clients on this machine',
  };
}
