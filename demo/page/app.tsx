/**
 * The root component of the control room, which is the demo's web page. Visitors use the page to inject faults into a
 * running cluster, and to watch how the nodes and a payment ledger on top of them react.
 *
 * The page has a header and a main panel with three tabs. The traffic chart and the payment pauses are below the main
 * panel, and the controls and the event log are beside it.
 *
 * This folder holds the page's Preact components. Read room-store.ts next to see how the page gets its data, and
 * page-context.ts to see what all components share.
 */
import { useCallback, useEffect, useMemo, useState } from 'preact/hooks';
import type { Command } from '../room/commands.ts';
import { Controls } from './controls.tsx';
import { Finder } from './finder.tsx';
import { figuresOf } from './format.ts';
import { Graph } from './graph.tsx';
import { Header } from './header.tsx';
import { Legend } from './legend.tsx';
import { Announcer, Log } from './log.tsx';
import { CALM_ABOVE } from './look.ts';
import { PageContext } from './page-context.ts';
import type { Page } from './page-context.ts';
import { ENGLISH } from './page-words.en.ts';
import { PORTUGUESE } from './page-words.pt.ts';
import { Pauses } from './pauses.tsx';
import { useSettings } from './settings.ts';
import { useShown } from './store.ts';
import type { Room } from './store.ts';
import { Story } from './story.tsx';
import { TableView } from './table-view.tsx';
import { Toast } from './toast.tsx';
import { TourStrip } from './tour.tsx';
import { Traffic } from './traffic.tsx';

const TEXTS_BY_LANGUAGE = { en: ENGLISH, pt: PORTUGUESE };

/** The tabs of the main panel. The `lattice` tab shows the cluster as a graph. */
const TABS = ['payments', 'lattice', 'table'] as const;
type Tab = (typeof TABS)[number];

interface AppProps {
  readonly room: Room;
}

export function App({ room }: AppProps) {
  const { view, isStale } = useShown(room);
  const settings = useSettings();
  const [activeTab, setActiveTab] = useState<Tab>('payments');
  const [selectedNode, selectNode] = useState<string | null>(null);
  const [searchText, setSearchText] = useState('');
  // While this is true, the visitor can draw a line across the graph to partition the cluster.
  const [isDrawing, setIsDrawing] = useState(false);
  const [commandError, setCommandError] = useState<string | null>(null);

  const texts = TEXTS_BY_LANGUAGE[settings.language];
  const formatter = useMemo(() => figuresOf(settings.language), [settings.language]);

  const startDrawing = (): void => {
    setActiveTab('lattice');
    setIsDrawing(true);
  };
  const endDrawing = useCallback(() => setIsDrawing(false), []);

  const sendCommandAndWait = useCallback<Room['send']>(
    async (command) => {
      const error = await room.send(command);
      setCommandError(error);
      return error;
    },
    [room],
  );
  const sendCommand = (command: Command): void => {
    void sendCommandAndWait(command);
  };

  useEffect(() => {
    document.title = `Aethel Lattice · ${texts.room}`;
  }, [texts]);

  // When the guided tour announces a step, the page switches to the tab that shows the step's effect.
  const announcedStep = view?.tour?.steps.find((step) => step.state === 'announced')?.name;
  useEffect(() => {
    if (announcedStep === undefined) return;
    const isTransportOutage = announcedStep === 'cutP2p' || announcedStep === 'cutHttp';
    setActiveTab(isTransportOutage ? 'lattice' : 'payments');
  }, [announcedStep]);

  if (view === null) return <p class="connecting">{texts.connecting}</p>;

  const page: Page = {
    room,
    view,
    isStale,
    language: settings.language,
    words: texts,
    figures: formatter,
    selected: selectedNode,
    select: selectNode,
    search: searchText,
    sendCommand,
    act: sendCommandAndWait,
  };
  const isSearchVisible = activeTab !== 'payments' && view.cluster.nodes.length > CALM_ABOVE;

  return (
    <PageContext.Provider value={page}>
      <div class={`room${isStale ? ' is-stale' : ''}`}>
        <Header settings={settings} />
        <main>
          <section class="panel stage" aria-label={texts.views}>
            <div class="stage-head">
              <div class="tabs" role="group" aria-label={texts.views}>
                {TABS.map((tab) => (
                  <button
                    key={tab}
                    type="button"
                    aria-pressed={activeTab === tab}
                    onClick={() => setActiveTab(tab)}
                  >
                    {texts[tab]}
                  </button>
                ))}
              </div>
              {activeTab === 'lattice' && <Legend />}
            </div>
            {isSearchVisible && <Finder setSearch={setSearchText} />}
            <TourStrip />
            {activeTab === 'lattice' && <Graph isDrawing={isDrawing} endDrawing={endDrawing} />}
            {activeTab === 'payments' && <Story />}
            {activeTab === 'table' && <TableView />}
            {isDrawing && <p class="drawing-hint">{texts.drawHint}</p>}
          </section>
          <Traffic />
          <Pauses />
          <Controls draw={startDrawing} />
          <Log />
        </main>
        <Announcer />
        <Toast text={commandError} close={() => setCommandError(null)} />
      </div>
    </PageContext.Provider>
  );
}
