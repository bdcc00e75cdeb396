/**
 * The control panel of the demo's page. Visitors use it to select a node, to inject and heal faults, and to write
 * values.
 *
 * A lung is one of a node's two transports, P2P or HTTP. Cutting a lung blocks the traffic on that transport.
 */
import { useState } from 'preact/hooks';
import { findRunningFaultCommand } from '../room/command-conflicts.ts';
import { listActiveFaults } from '../room/reducer.ts';
import type { CutLung, FaultView } from '../room/model.ts';
import { listZones } from '../room/zones.ts';
import { CommandButton } from './command-button.tsx';
import { ConflictCard } from './conflict-card.tsx';
import { usePage } from './page-context.ts';
import { PartitionForm } from './partition-form.tsx';
import { WriteForm } from './write-form.tsx';

const LUNG_CHOICES: readonly CutLung[] = ['p2p', 'http', 'both'];
const PROCESS_ACTIONS = ['kill', 'freeze', 'restart'] as const;
/** Up to this many nodes get a selection button each. A larger cluster gets a drop-down list instead. */
const MAX_NODE_BUTTONS = 10;

type FormName = 'partition' | 'write';

interface ControlsProps {
  /** Lets the visitor draw a partition as a line across the graph. */
  readonly startDrawing: () => void;
}

export function Controls({ startDrawing }: ControlsProps) {
  // `isStale` means that the server has been silent for so long that the view is probably outdated.
  const { view, texts, selectedNode, isStale } = usePage();
  const [openForm, setOpenForm] = useState<FormName | null>(null);

  const nodeNames = view.cluster.nodes.map((node) => node.name);
  const targetNodes = selectedNode === null ? nodeNames : [selectedNode];
  const activeFaults = listActiveFaults(view);
  const runningCommand = findRunningFaultCommand(view);

  const toggleForm = (form: FormName): void => setOpenForm(openForm === form ? null : form);
  const closeForm = (): void => setOpenForm(null);

  return (
    <section class="panel controls" aria-label={texts.target}>
      <fieldset disabled={isStale}>
        <NodeSelector nodeNames={nodeNames} />
        <div class="actions">
          <LungCutButtons targetNodes={targetNodes} />
          <ProcessButtons targetNodes={targetNodes} />
          <span class="actions-name" id="actions-network">
            {texts.networkHeading}
          </span>
          <div class="button-row" role="group" aria-labelledby="actions-network">
            <button
              type="button"
              class="button"
              aria-expanded={openForm === 'partition'}
              onClick={() => toggleForm('partition')}
            >
              {texts.partitionButton}
            </button>
            <CommandButton
              command={{ do: 'heal-all' }}
              class="button is-heal"
              disabled={activeFaults.length === 0}
            >
              {texts.healAllButton}
            </CommandButton>
          </div>
          <ZoneCutButtons />
          <span class="actions-name" id="actions-data">
            {texts.dataHeading}
          </span>
          <div class="button-row" role="group" aria-labelledby="actions-data">
            <button
              type="button"
              class="button"
              aria-expanded={openForm === 'write'}
              onClick={() => toggleForm('write')}
            >
              {texts.writeButton}
            </button>
            <CommandButton command={{ do: 'conflict' }}>{texts.createConflictButton}</CommandButton>
          </div>
        </div>
        {openForm === 'partition' && (
          <PartitionForm nodeNames={nodeNames} startDrawing={startDrawing} close={closeForm} />
        )}
        {openForm === 'write' && <WriteForm nodeNames={nodeNames} close={closeForm} />}
      </fieldset>
      <div class="panel-head">
        <h2 class="panel-title">{texts.activeFaultsHeading}</h2>
        <p class="running-command is-warn" role="status">
          {runningCommand !== undefined && texts.describeRunningCommand(runningCommand)}
        </p>
      </div>
      {activeFaults.length === 0 ? (
        <p class="quiet">{texts.noFaults}</p>
      ) : (
        <ul class="faults">
          {activeFaults.map((fault) => (
            <FaultListItem key={fault.id} fault={fault} />
          ))}
        </ul>
      )}
      <ConflictCard />
    </section>
  );
}

/** Lets the visitor choose whether the fault buttons apply to one node or to all nodes. */
function NodeSelector({ nodeNames }: { readonly nodeNames: readonly string[] }) {
  const { texts, selectedNode, selectNode } = usePage();

  if (nodeNames.length > MAX_NODE_BUTTONS) {
    // The option for all nodes has an empty value.
    const selectOption = (value: string): void => selectNode(value === '' ? null : value);
    return (
      <label class="target-list">
        {texts.target}
        <select value={selectedNode ?? ''} onChange={(event) => selectOption(event.currentTarget.value)}>
          <option value="">{texts.allNodes}</option>
          {nodeNames.map((name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
      </label>
    );
  }

  // The choice null stands for all nodes.
  const choices = [null, ...nodeNames];
  return (
    <div class="chips" role="group" aria-label={texts.target}>
      {choices.map((name) => (
        <button
          key={name ?? ''}
          type="button"
          class="chip"
          aria-pressed={selectedNode === name}
          onClick={() => selectNode(name)}
        >
          {name ?? texts.allNodes}
        </button>
      ))}
    </div>
  );
}

/** Shows the buttons that cut one lung, or both lungs, of the target nodes. */
function LungCutButtons({ targetNodes }: { readonly targetNodes: readonly string[] }) {
  const { texts } = usePage();
  return (
    <>
      <span class="actions-name" id="actions-cut">
        {texts.cutHeading}
      </span>
      <div class="button-row" role="group" aria-labelledby="actions-cut">
        {LUNG_CHOICES.map((lung) => (
          <CommandButton
            key={lung}
            command={{ do: 'cut', nodes: [...targetNodes], lung }}
            class={`button is-${lung}`}
          >
            {texts.lungButtons[lung]}
          </CommandButton>
        ))}
      </div>
    </>
  );
}

/** Shows the buttons that kill, freeze or restart a node. They are enabled only if exactly one node is the target. */
function ProcessButtons({ targetNodes }: { readonly targetNodes: readonly string[] }) {
  const { texts } = usePage();
  const [targetNode = ''] = targetNodes;
  const hasSingleTarget = targetNodes.length === 1;

  return (
    <>
      <span class="actions-name" id="actions-process">
        {texts.processHeading}
      </span>
      <div class="button-row" role="group" aria-labelledby="actions-process">
        {PROCESS_ACTIONS.map((action) => (
          <CommandButton key={action} command={{ do: action, node: targetNode }} disabled={!hasSingleTarget}>
            {texts[action]}
          </CommandButton>
        ))}
      </div>
    </>
  );
}

/** Shows one button for each zone (a site or rack). The button cuts both lungs between the zone and all other nodes. */
function ZoneCutButtons() {
  const { view, texts } = usePage();
  const zones = listZones(view.cluster.nodes).filter((zone) => zone.otherNodes.length > 0);
  if (zones.length === 0) return null;

  return (
    <>
      <span class="actions-name" id="actions-zone">
        {texts.isolateZoneHeading}
      </span>
      <div class="button-row" role="group" aria-labelledby="actions-zone">
        {zones.map((zone) => (
          <CommandButton
            key={zone.name}
            command={{ do: 'partition', groups: [[...zone.nodes], [...zone.otherNodes]], lung: 'both' }}
          >
            {zone.name}
          </CommandButton>
        ))}
      </div>
    </>
  );
}

/** Shows an active fault with its age, whether its effect has been verified, and a button that heals it. */
function FaultListItem({ fault }: { readonly fault: FaultView }) {
  const { store, texts, formatter } = usePage();
  // `droppedCount` is the number of packets or chunks of data that the fault has dropped.
  const { from: injectedAt, dropped: droppedCount } = fault;
  const ageMs = store.getServerTime() - injectedAt;
  const hasBeenChecked = fault.proven !== null;
  const isVerified = fault.proven === true;

  return (
    <li class="fault">
      <div>
        <strong>{texts.describeFault(fault.request)}</strong>
        <span class="quiet">
          {formatter.formatElapsedTime(ageMs)}
          {droppedCount > 0 && ` · ${texts.describeDroppedCount(formatter.formatCount(droppedCount))}`}
          {hasBeenChecked && (
            <span class={isVerified ? 'is-good' : 'is-bad'}>
              {' · '}
              {isVerified ? `✓\u00A0${texts.verified}` : texts.notVerified}
            </span>
          )}
        </span>
      </div>
      <CommandButton command={{ do: 'heal', fault: fault.id }} class="button is-heal">
        {texts.healButton}
      </CommandButton>
    </li>
  );
}
