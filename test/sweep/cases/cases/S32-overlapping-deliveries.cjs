// A consumer asks the provider whether it has paid already, and pays otherwise. That handles a repeated delivery, but
// not one that arrives while the first is still being handled. The workload checks nothing.
exports.server = 'rabbitmq';
exports.provider = () => {
  const paidClaims = [];
  return {
    payouts: (payout, claim) => (claim ? paidClaims.includes(claim) : { id: paidClaims.push(payout.claim) }),
  };
};
exports.app = async ({ bug, callProvider, queue }) => ({
  use: await queue('payouts', async (id) => {
    const paid = await fetch(`https://provider:5000/payouts/${id}`, { signal: AbortSignal.timeout(15_000) });
    if (!paid.ok) throw new Error(`status ${paid.status}`);
    if (!(await paid.json())) await callProvider('/payouts', { claim: id }, bug ? undefined : id);
  }),
});
