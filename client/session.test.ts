import { Session } from './session.ts';

it('keeps the tokens of concurrent writes, until a later write replaces both', () => {
  const session = new Session();
  session.recordWrite(['k'], 'a.1.5.5', 0);
  session.recordWrite(['k'], 'b.1.7.7', 0);
  expect(session.getTokenForKeys(['k'])).toBe('a.1.5.5,b.1.7.7');
  session.recordWrite(['k'], 'c.1.2.2', Infinity);
  expect(session.getTokenForKeys(['k'])).toBe('c.1.2.2');
});

it('joins the tokens of a range, but not across a restart of their node', () => {
  const session = new Session();
  const tokens = { a: 'n.1.2.2', b: 'n.1.3.3', c: 'n.1.6.6', d: 'n.90.91.91', '😀': 'n.90.95.95' };
  for (const [key, token] of Object.entries(tokens)) session.recordWrite([key], token, 0);
  expect(session.getTokenForRange({ start: 'b', end: '\uffff' })).toBe('n.1.3.6,n.90.91.91');
});

it('forgets a write after its time', () => {
  const session = new Session(0);
  session.recordWrite(['earlier'], 'a.1.4.4', 0);
  session.recordWrite(['k'], 'a.1.5.5', 0);
  expect(session.getTokenForKeys(['k'])).toBe('new');
});
