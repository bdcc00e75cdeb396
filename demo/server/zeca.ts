/** The payer whom visitors command. All his money is at the first site, and he gets new money after each try. */
import type { Transfer } from '../../gate/ledger/ops.ts';
import { HONEST, SPARE } from '../../gate/ledger/payers.ts';
import type { Attempt, RoomEvent, ZecaView } from '../room/model.ts';
import { RoomRefusal } from './server.ts';
import type { Session } from './sessions.ts';

/** centavos */
const STAKE = 100_000;

export class Zeca {
  readonly #session: Session;
  readonly #apply: (event: RoomEvent) => void;
  readonly #isOpen: () => boolean;
  #isBusy = false;
  #funded: Promise<void>;

  /** @param isOpen false once the session is being closed */
  constructor(session: Session, isOpen: () => boolean, apply: (event: RoomEvent) => void) {
    [this.#session, this.#isOpen, this.#apply] = [session, isOpen, apply];
    this.#funded = this.#fund();
  }

  get isBusy(): boolean {
    return this.#isBusy;
  }

  /** Sends his whole balance at the far site only, or at all sites at once. Events show the outcomes. */
  spend(kind: ZecaView['kind']): void {
    if (this.#isBusy)
      throw new RoomRefusal(
        'A payment of the last try is still pending.',
        'Um pagamento da última tentativa ainda está pendente.',
      );
    this.#isBusy = true;
    void this.#attempt(kind).finally(() => (this.#isBusy = false));
  }

  /** A payment may expire while its site is down. */
  async #fund(): Promise<void> {
    const { payers } = this.#session;
    const content = { from: HONEST[3], to: SPARE, amount: STAKE };
    while (
      this.#isOpen() &&
      (await payers.pay(payers.gateways[0]?.site ?? '', content)).outcome === 'expired'
    );
  }

  /** A request for his money outlives a payment that was refused in a cut, and takes the money away after the heal. */
  async #bringHome(): Promise<void> {
    const { payers } = this.#session;
    for (const { site, preferred } of payers.gateways.slice(1)) {
      const account = (await preferred.report())?.accounts.find(({ name }) => name === SPARE);
      if (account?.shares[site] !== STAKE) continue;
      const { outcome } = await payers.pay(site, { from: SPARE, to: HONEST[3], amount: STAKE });
      if (outcome === 'settled') await this.#fund();
    }
  }

  async #attempt(kind: ZecaView['kind']): Promise<void> {
    const { payers } = this.#session;
    const attempts = payers.gateways
      .map(({ site }, i): Attempt => ({ site, to: HONEST[i] ?? '', outcome: 'pending', receipt: null }))
      .slice(kind === 'far' ? -1 : 0);
    const show = (isOver: boolean): void =>
      this.#apply({
        type: 'zeca',
        at: Date.now(),
        zeca: { kind, amount: STAKE, attempts: [...attempts], isOver },
      });
    show(false);
    await this.#funded;
    await this.#bringHome();
    await Promise.all(
      attempts.map(async (attempt, i) => {
        const content: Omit<Transfer, 'id'> = { from: SPARE, to: attempt.to, amount: STAKE };
        const { id, outcome, receipt } = await payers.pay(attempt.site, content);
        attempts[i] = { ...attempt, outcome };
        show(false);
        if (receipt === undefined) return;
        const json = JSON.stringify(receipt);
        const { exitCode, output } = await payers.ledger.run(['receipt', '-'], json);
        attempts[i] = {
          ...attempt,
          outcome,
          receipt: { id, json, isValid: exitCode === 0 && output.includes(`${id} `), output },
        };
      }),
    );
    if (attempts.some(({ outcome }) => outcome === 'settled')) this.#funded = this.#fund();
    show(true);
  }
}
