<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="jest tests" tests="12" failures="11" errors="0" time="1.075">
  <testsuite name="undefined" errors="0" failures="11" skipped="0" timestamp="2027-01-08T17:57:10" time="0.683" tests="12">
    <testcase classname=" wrong value" name=" wrong value" time="0.141">
      <failure>Error: expect(received).toBe(expected) // Object.is equality

Expected: 1
Received: 2
    at Object.&lt;anonymous&gt; (/shop/shop.jest.cjs:4:23)
    at processTicksAndRejections (node:internal/process/task_queues:104:5)</failure>
    </testcase>
    <testcase classname=" wrong value after a retry" name=" wrong value after a retry" time="0.038">
      <failure>Error: expect(received).toEqual(expected) // deep equality

- Expected  - 1
+ Received  + 1

  Object {
-   &quot;count&quot;: 1,
+   &quot;count&quot;: 2,
  }
    at Object.&lt;anonymous&gt; (/shop/shop.jest.cjs:9:17)
    at processTicksAndRejections (node:internal/process/task_queues:104:5)</failure>
    </testcase>
    <testcase classname=" wrong value of 500" name=" wrong value of 500" time="0.017">
      <failure>Error: expect(received).toBe(expected) // Object.is equality

Expected: 250
Received: 500
    at Object.&lt;anonymous&gt; (/shop/shop.jest.cjs:13:56)
    at processTicksAndRejections (node:internal/process/task_queues:104:5)</failure>
    </testcase>
    <testcase classname=" refused connection" name=" refused connection" time="0.007">
      <failure>TypeError: fetch failed

[cause]: Error: connect ECONNREFUSED 127.0.0.1:47001
    at TCPConnectWrap.afterConnect [as oncomplete] (node:net:2085:16)</failure>
    </testcase>
    <testcase classname=" refused by timeout" name=" refused by timeout" time="0.056">
      <failure>TimeoutError: The operation was aborted due to timeout</failure>
    </testcase>
    <testcase classname=" status compared" name=" status compared" time="0.013">
      <failure>Error: expect(received).toBe(expected) // Object.is equality

Expected: 200
Received: 503
    at Object.&lt;anonymous&gt; (/shop/shop.jest.cjs:22:38)
    at processTicksAndRejections (node:internal/process/task_queues:104:5)</failure>
    </testcase>
    <testcase classname=" unclear ok" name=" unclear ok" time="0.006">
      <failure>Error: expect(received).toBe(expected) // Object.is equality

Expected: true
Received: false
    at Object.&lt;anonymous&gt; (/shop/shop.jest.cjs:26:23)
    at processTicksAndRejections (node:internal/process/task_queues:104:5)</failure>
    </testcase>
    <testcase classname=" empty body parsed" name=" empty body parsed" time="0.006">
      <failure>SyntaxError: Unexpected end of JSON input
    at JSON.parse (&lt;anonymous&gt;)
    at parseJSONFromBytes (node:internal/deps/undici/undici:2985:19)
    at successSteps (node:internal/deps/undici/undici:7294:27)
    at readAllBytes (node:internal/deps/undici/undici:4441:13)
    at processTicksAndRejections (node:internal/process/task_queues:104:5)</failure>
    </testcase>
    <testcase classname=" database deadlock" name=" database deadlock" time="0.024">
      <failure>error: deadlock detected
    at /shop/node_modules/pg/lib/client.js:694:17
    at processTicksAndRejections (node:internal/process/task_queues:104:5)
    at exports.sell (/shop/client.cjs:4:133)
    at Object.&lt;anonymous&gt; (/shop/shop.jest.cjs:32:3)</failure>
    </testcase>
    <testcase classname=" database read-only" name=" database read-only" time="0.019">
      <failure>ReplyError: READONLY You can&apos;t write against a read only replica.
    at Decoder.#decodeSimpleError (/shop/node_modules/ioredis/built/resp/decoder.js:429:15)
    at Decoder.#decodeTypeValue (/shop/node_modules/ioredis/built/resp/decoder.js:111:91)</failure>
    </testcase>
    <testcase classname=" unclear missing field" name=" unclear missing field" time="0.004">
      <failure>TypeError: Cannot read properties of undefined (reading &apos;length&apos;)
    at Object.&lt;anonymous&gt; (/shop/shop.jest.cjs:39:22)
    at processTicksAndRejections (node:internal/process/task_queues:104:5)</failure>
    </testcase>
    <testcase classname=" passes despite ECONNRESET" name=" passes despite ECONNRESET" time="0">
    </testcase>
  </testsuite>
</testsuites>