/**
 * The root component of the control room, which is the demo's web page. Visitors use the page to inject faults into a
 * running cluster, and to watch how the nodes and a payment ledger on top of them react.
 *
 * The page has a header and a main panel with several tabs. Below the main panel are a chart of the traffic and the
 * measures of the payment service. The controls and the event log are beside it.
 *
 * This folder holds the page's Preact components. Read room-store.ts next to see how the page gets its data, and
 * page-context.ts to see what all components share.
 */
import { useCallback, useEffect, useMemo, useState } from 'preact/hooks';
import type { Command } from '../room/commands.ts';
import type { TourStepName } from '../room/model.ts';
import { Controls } from './controls.tsx';
import { DrillControls } from './drill-controls.tsx';
import { NodeSearch } from './node-search.tsx';
import { createNumberFormatter } from './number-formatter.ts';
import { Graph } from './graph.tsx';
import { Header } from './header.tsx';
import { Legend } from './legend.tsx';
import { ScreenReaderAnnouncer, EventLog } from './event-log.tsx';
import { LARGE_CLUSTER_THRESHOLD } from './node-appearance.ts';
import { PageContext } from './page-context.ts';
import type { PageContextValue } from './page-context.ts';
import { ENGLISH } from './page-texts.en.ts';
import { PORTUGUESE } from './page-texts.pt.ts';
import { LimitsView } from './limits-view.tsx';
import { ServiceMeasures } from './service-measures.tsx';
import { TABS, useSettings } from './settings.ts';
import type { Tab } from './settings.ts';
import { useRoomState } from './room-store.ts';
import type { CommandFailure, RoomStore } from './room-store.ts';
import { PayerControls, PaymentsView } from './payments-view.tsx';
import { TableView } from './table-view.tsx';
import { Toast } from './toast.tsx';
import { findCaptionedTour, findCurrentStep, TourCaption } from './tour-caption.tsx';
import { TrafficChart } from './traffic-chart.tsx';

const TEXTS_BY_LANGUAGE = { en: ENGLISH, pt: PORTUGUESE };

/** The tab that shows the effect of a step of the tour. All other steps use the tab `payments`. */
const TAB_BY_TOUR_STEP: Partial<Record<TourStepName, Tab>> = {
  cutP2p: 'lattice',
  cutHttp: 'lattice',
  destroy: 'drill',
  takeOver: 'drill',
  destroyCutOff: 'drill',
  audit: 'drill',
};

interface AppProps {
  readonly store: RoomStore;
}

export function App({ store }: AppProps) {
  // The view is null until the server has sent it, and is stale if the server has been silent for too long.
  const { view: serverView, isStale } = useRoomState(store);
  const settings = useSettings();
  const { tab: activeTab, setTab: setActiveTab } = settings;
  const [selectedNode, selectNode] = useState<string | null>(null);
  const [searchText, setSearchText] = useState('');
  // While this is true, the visitor can draw a line across the graph to partition the cluster.
  const [isDrawing, setIsDrawing] = useState(false);
  const [commandFailure, setCommandFailure] = useState<CommandFailure | null>(null);
  // A command counts as running from the click on, although the server reports it a moment later.
  const [sentCommands, setSentCommands] = useState<readonly Command[]>([]);
  const view = serverView && {
    ...serverView,
    runningCommands: [...serverView.runningCommands, ...sentCommands],
  };

  const texts = TEXTS_BY_LANGUAGE[settings.language];
  const formatter = useMemo(() => createNumberFormatter(settings.language), [settings.language]);

  const startDrawing = (): void => {
    setActiveTab('lattice');
    setIsDrawing(true);
  };
  const endDrawing = useCallback(() => setIsDrawing(false), []);

  const sendCommandAndWait = useCallback<RoomStore['sendCommand']>(
    async (command) => {
      setSentCommands((commands) => [...commands, command]);
      const failure = await store.sendCommand(command);
      setSentCommands((commands) => commands.filter((sent) => sent !== command));
      setCommandFailure(failure);
      return failure;
    },
    [store],
  );
  const sendCommand = (command: Command): void => {
    void sendCommandAndWait(command);
  };

  useEffect(() => {
    document.title = `Aethel Lattice · ${texts.pageTitle}`;
  }, [texts]);

  // During the guided tour, the page switches to the tab that shows the effect of the current step.
  const tour = view && findCaptionedTour(view);
  const currentStep = tour?.running === true ? findCurrentStep(tour)?.name : undefined;
  useEffect(() => {
    if (currentStep !== undefined) setActiveTab(TAB_BY_TOUR_STEP[currentStep] ?? 'payments');
  }, [currentStep]);

  if (view === null) return <p class="connecting">{texts.connecting}</p>;

  const page: PageContextValue = {
    store,
    view,
    isStale,
    language: settings.language,
    texts,
    formatter,
    selectedNode,
    selectNode,
    searchText,
    sendCommand,
    sendCommandAndWait,
  };
  const isSearchVisible =
    (activeTab === 'lattice' || activeTab === 'table') && view.cluster.nodes.length > LARGE_CLUSTER_THRESHOLD;

  return (
    <PageContext.Provider value={page}>
      <div class={`room${isStale ? ' is-stale' : ''}`}>
        <Header settings={settings} />
        <main>
          <section class="panel stage" aria-label={texts.tabsLabel}>
            <div class="stage-head">
              <div class="tabs" role="group" aria-label={texts.tabsLabel}>
                {TABS.map((tab) => (
                  <button
                    key={tab}
                    type="button"
                    data-tab={tab}
                    aria-pressed={activeTab === tab}
                    onClick={() => setActiveTab(tab)}
                  >
                    {texts[tab]}
                  </button>
                ))}
              </div>
              {activeTab === 'lattice' && <Legend />}
            </div>
            {isSearchVisible && <NodeSearch setSearchText={setSearchText} />}
            <TourCaption />
            {activeTab === 'lattice' && <Graph isDrawing={isDrawing} endDrawing={endDrawing} />}
            {activeTab === 'payments' && (
              <PaymentsView>
                <PayerControls />
              </PaymentsView>
            )}
            {activeTab === 'drill' && (
              <PaymentsView>
                <DrillControls />
              </PaymentsView>
            )}
            {activeTab === 'table' && <TableView />}
            {activeTab === 'limits' && <LimitsView />}
            {isDrawing && <p class="drawing-hint">{texts.drawHint}</p>}
          </section>
          <TrafficChart />
          <ServiceMeasures />
          <Controls startDrawing={startDrawing} />
          <EventLog />
        </main>
        <ScreenReaderAnnouncer />
        <Toast failure={commandFailure} close={() => setCommandFailure(null)} />
      </div>
    </PageContext.Provider>
  );
}
