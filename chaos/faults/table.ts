/** The table of faults in docs/explanation/lab.md. `npm run docs` writes it there; a test checks that it is up to date. */
import { english } from '../kernel/messages/message.ts';
import { KINDS } from './registry.ts';

export function faultTable(): string {
  const rows = [...KINDS].map(([name, { backends, proof }]) => {
    const { containers, processes, simulated } = backends;
    const by = (way: typeof containers | typeof processes): string =>
      'code' in way ? `No: ${english(way)}.` : way.by;
    return [name, by(containers), by(processes), simulated === null ? 'no' : 'yes', proof];
  });
  const heads = ['fault', 'containers', 'processes', 'simulated', 'proof that it took effect'];
  return [
    `| ${heads.join(' | ')} |`,
    `|${heads.map(() => '---|').join('')}`,
    ...rows.map((cells) => `| ${cells.join(' | ')} |`),
  ].join('\n');
}
