// The backend behind the proxy. (The bug is in app.cjs.)
const { serve } = require('/common/lib.cjs');

serve(9000, { 'GET /products': ({ id }) => ({ id, price: id.length * 100 }) });
