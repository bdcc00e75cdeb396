#!/usr/bin/env node
/** `npm run chaos` and `aethel-chaos`: the lab's command line, with the lattice as its built-in target. */
import { main } from '../chaos/plugin.ts';
import { LATTICE } from './target.ts';

await main(LATTICE);
