const { default: fetch } = require('node-fetch');
const { serve } = require('./serve.cjs');

serve(async (id) => {
  const response = await fetch(`http://server:5000/?id=${id}`);
  if (!response.ok) throw new Error(`status ${response.status}`);
  await response.json();
});
