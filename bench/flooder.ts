/**
 * Runs the flood of strangers.ts in its own process. In the probe's process it would delay the probe's event loop
 * rather than the node's. It reports when it has loaded, starts when it gets the ports, and answers further messages
 * with the number of sockets that it holds.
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
