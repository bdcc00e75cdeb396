/**
 * The strangers of strangers.ts, as a process of their own: beside the probe, they would delay its event loop and not
 * the node's. It says when it has loaded, floods when it is told the ports, and answers further messages with the
 * number of sockets that it holds.
 */
import { Flood } from '../test/support/flood.ts';
import type { Place } from './bundled-nodes.ts';

const flood = new Flood();
process.once('message', (place: Place) => {
  flood.begin(place);
  process.on('message', () => process.send?.(flood.size));
});
process.on('disconnect', () => flood.end());
process.send?.('loaded');
