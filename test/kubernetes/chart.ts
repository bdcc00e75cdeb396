/** The chart's files, and Helm. */
import path from 'node:path';
import { run } from '../../chaos/test/support/docker.ts';
import { TOOLS } from './tools.ts';

export const CHART = path.join(import.meta.dirname, '../../kubernetes/chart');
export const MANIFESTS = path.join(CHART, '../aethel.yaml');

export function helm(...args: readonly string[]): Promise<string> {
  return run(TOOLS.helm(), args);
}
