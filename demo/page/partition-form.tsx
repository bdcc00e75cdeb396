/**
 * A form on the demo's page in which the visitor assigns each node to one of two sides, and then cuts the network
 * between the sides. Drawing a line across the cluster graph has the same effect.
 */
import { useState } from 'preact/hooks';
import { usePage } from './page-context.ts';

interface PartitionFormProps {
  readonly names: readonly string[];
  /** Lets the visitor draw the partition on the graph instead. */
  readonly draw: () => void;
  readonly close: () => void;
}

export function PartitionForm({ names, draw, close }: PartitionFormProps) {
  const { words, sendCommand } = usePage();
  const firstHalf = names.slice(0, Math.floor(names.length / 2));
  const [firstSide, setFirstSide] = useState<ReadonlySet<string>>(new Set(firstHalf));
  const secondSide = names.filter((name) => !firstSide.has(name));
  const hasEmptySide = firstSide.size === 0 || secondSide.length === 0;

  const moveToOtherSide = (name: string): void => {
    const newFirstSide = new Set(firstSide);
    if (newFirstSide.has(name)) newFirstSide.delete(name);
    else newFirstSide.add(name);
    setFirstSide(newFirstSide);
  };

  const applyPartition = (): void => {
    // `lung: 'both'` cuts both transports, P2P and HTTP.
    sendCommand({ do: 'partition', groups: [[...firstSide], secondSide], lung: 'both' });
    close();
  };

  const switchToDrawing = (): void => {
    close();
    draw();
  };

  return (
    <div class="form">
      <p class="quiet" id="sides">
        {words.sides}
      </p>
      <div class="sides" role="group" aria-labelledby="sides">
        {names.map((name) => (
          <button key={name} type="button" class="chip" onClick={() => moveToOtherSide(name)}>
            {name} <b>{words.side(firstSide.has(name) ? 0 : 1)}</b>
          </button>
        ))}
      </div>
      <div class="button-row">
        <button type="button" class="button is-primary" disabled={hasEmptySide} onClick={applyPartition}>
          {words.apply}
        </button>
        <button type="button" class="button" onClick={switchToDrawing}>
          {words.draw}
        </button>
        <button type="button" class="button is-quiet" onClick={close}>
          {words.cancel}
        </button>
      </div>
    </div>
  );
}
