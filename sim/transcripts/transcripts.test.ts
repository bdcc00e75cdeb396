/** The protocol still behaves as the transcripts beside this file tell. `UPDATE=1` writes them anew. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { runTranscript } from './transcript.ts';

const HERE = new URL('.', import.meta.url);
const FILES = readdirSync(HERE).filter((name) => name.endsWith('.txt'));

it.each(FILES)('%s is what happens', (name) => {
  const file = new URL(name, HERE);
  const told = readFileSync(file, 'utf8');
  const played = runTranscript(told);
  if (process.env['UPDATE'] === '1') writeFileSync(file, played);
  else expect(played).toBe(told);
});
