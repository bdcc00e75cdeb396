/**
 * A form on the demo's page in which the visitor assigns each node to one of two sides, and then cuts the network
 * between the sides. Drawing a line across the cluster graph has the same effect.
 */
import { useState } from 'preact/hooks';
import type { Command } from '../room/commands.ts';
import { CommandButton, useCommandState } from './command-button.tsx';
import { usePage } from './page-context.ts';

interface PartitionFormProps {
  readonly nodeNames: readonly string[];
  /** Lets the visitor draw the partition on the graph instead. */
  readonly startDrawing: () => void;
  readonly close: () => void;
}

export function PartitionForm({ nodeNames, startDrawing, close }: PartitionFormProps) {
  const { texts } = usePage();
  const firstHalf = nodeNames.slice(0, Math.floor(nodeNames.length / 2));
  const [firstSide, setFirstSide] = useState<ReadonlySet<string>>(new Set(firstHalf));
  const secondSide = nodeNames.filter((name) => !firstSide.has(name));
  const hasEmptySide = firstSide.size === 0 || secondSide.length === 0;

  const moveToOtherSide = (name: string): void => {
    const newFirstSide = new Set(firstSide);
    if (newFirstSide.has(name)) newFirstSide.delete(name);
    else newFirstSide.add(name);
    setFirstSide(newFirstSide);
  };

  // A lung is one of a node's two transports, P2P and HTTP. The partition cuts both.
  const command: Command = { do: 'partition', groups: [[...firstSide], secondSide], lung: 'both' };
  const { isBlocked } = useCommandState(command);

  const switchToDrawing = (): void => {
    close();
    startDrawing();
  };

  return (
    <div class="form">
      <p class="quiet" id="sides">
        {texts.partitionHint}
      </p>
      <div class="sides" role="group" aria-labelledby="sides">
        {nodeNames.map((name) => (
          <button key={name} type="button" class="chip" onClick={() => moveToOtherSide(name)}>
            {name} <b>{texts.getSideName(firstSide.has(name) ? 0 : 1)}</b>
          </button>
        ))}
      </div>
      <div class="button-row">
        <CommandButton command={command} class="button is-primary" disabled={hasEmptySide} onSuccess={close}>
          {texts.applyPartitionButton}
        </CommandButton>
        <button type="button" class="button" disabled={isBlocked} onClick={switchToDrawing}>
          {texts.drawButton}
        </button>
        <button type="button" class="button is-quiet" onClick={close}>
          {texts.cancelButton}
        </button>
      </div>
    </div>
  );
}
