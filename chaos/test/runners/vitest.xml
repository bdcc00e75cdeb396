<?xml version="1.0" encoding="UTF-8" ?>
<testsuites name="vitest tests" tests="12" failures="11" errors="0" time="0.267842147">
    <testsuite name="shop.test.mjs" timestamp="2027-01-08T17:57:12.829Z" hostname="ci" tests="12" failures="11" errors="0" skipped="0" time="0.267842147">
        <testcase classname="shop.test.mjs" name="wrong value" time="0.06765233">
            <failure message="expected 2 to be 1 // Object.is equality" type="AssertionError">
AssertionError: expected 2 to be 1 // Object.is equality

- Expected
+ Received

- 1
+ 2

 ❯ shop.test.mjs:5:23
            </failure>
        </testcase>
        <testcase classname="shop.test.mjs" name="wrong value after a retry" time="0.014101798">
            <system-err>
retrying after Error: connect ECONNREFUSED 127.0.0.1:47001
    at TCPConnectWrap.afterConnect [as oncomplete] (node:net:2085:16) {
  errno: -111,
  code: &apos;ECONNREFUSED&apos;,
  syscall: &apos;connect&apos;,
  address: &apos;127.0.0.1&apos;,
  port: 47001
}

            </system-err>
            <failure message="expected { count: 2 } to deeply equal { count: 1 }" type="AssertionError">
AssertionError: expected { count: 2 } to deeply equal { count: 1 }

- Expected
+ Received

  {
-   &quot;count&quot;: 1,
+   &quot;count&quot;: 2,
  }

 ❯ shop.test.mjs:10:17
            </failure>
        </testcase>
        <testcase classname="shop.test.mjs" name="wrong value of 500" time="0.004627345">
            <failure message="expected 500 to be 250 // Object.is equality" type="AssertionError">
AssertionError: expected 500 to be 250 // Object.is equality

- Expected
+ Received

- 250
+ 500

 ❯ shop.test.mjs:14:56
            </failure>
        </testcase>
        <testcase classname="shop.test.mjs" name="refused connection" time="0.00561727">
            <failure message="fetch failed" type="TypeError">
TypeError: fetch failed
Caused by: Caused by: Error: connect ECONNREFUSED 127.0.0.1:47001
⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯
Serialized Error: { errno: -111, code: &apos;ECONNREFUSED&apos;, syscall: &apos;connect&apos;, address: &apos;127.0.0.1&apos;, port: 47001 }
            </failure>
        </testcase>
        <testcase classname="shop.test.mjs" name="refused by timeout" time="0.054897614">
            <failure message="The operation was aborted due to timeout" type="TimeoutError">
TimeoutError: The operation was aborted due to timeout
⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯
Serialized Error: { code: 23, INDEX_SIZE_ERR: 1, DOMSTRING_SIZE_ERR: 2, HIERARCHY_REQUEST_ERR: 3, WRONG_DOCUMENT_ERR: 4, INVALID_CHARACTER_ERR: 5, NO_DATA_ALLOWED_ERR: 6, NO_MODIFICATION_ALLOWED_ERR: 7, NOT_FOUND_ERR: 8, NOT_SUPPORTED_ERR: 9, INUSE_ATTRIBUTE_ERR: 10, INVALID_STATE_ERR: 11, SYNTAX_ERR: 12, INVALID_MODIFICATION_ERR: 13, NAMESPACE_ERR: 14, INVALID_ACCESS_ERR: 15, VALIDATION_ERR: 16, TYPE_MISMATCH_ERR: 17, SECURITY_ERR: 18, NETWORK_ERR: 19, ABORT_ERR: 20, URL_MISMATCH_ERR: 21, QUOTA_EXCEEDED_ERR: 22, TIMEOUT_ERR: 23, INVALID_NODE_TYPE_ERR: 24, DATA_CLONE_ERR: 25 }
            </failure>
        </testcase>
        <testcase classname="shop.test.mjs" name="status compared" time="0.007521415">
            <failure message="expected 503 to be 200 // Object.is equality" type="AssertionError">
AssertionError: expected 503 to be 200 // Object.is equality

- Expected
+ Received

- 200
+ 503

 ❯ shop.test.mjs:23:38
            </failure>
        </testcase>
        <testcase classname="shop.test.mjs" name="unclear ok" time="0.006859466">
            <failure message="expected false to be true // Object.is equality" type="AssertionError">
AssertionError: expected false to be true // Object.is equality

- Expected
+ Received

- true
+ false

 ❯ shop.test.mjs:27:23
            </failure>
        </testcase>
        <testcase classname="shop.test.mjs" name="empty body parsed" time="0.008033675">
            <failure message="Unexpected end of JSON input" type="SyntaxError">
SyntaxError: Unexpected end of JSON input
            </failure>
        </testcase>
        <testcase classname="shop.test.mjs" name="database deadlock" time="0.021569994">
            <failure message="deadlock detected" type="error">
error: deadlock detected
 ❯ ../node_modules/pg/lib/client.js:694:17
 ❯ exports.sell client.cjs:4:133
 ❯ shop.test.mjs:33:3

⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯
Serialized Error: { length: 45, severity: &apos;ERROR&apos;, code: &apos;40P01&apos;, detail: undefined, hint: undefined, position: undefined, internalPosition: undefined, internalQuery: undefined, where: undefined, schema: undefined, table: undefined, dataType: undefined, constraint: undefined, file: undefined, routine: undefined }
            </failure>
        </testcase>
        <testcase classname="shop.test.mjs" name="database read-only" time="0.065103086">
            <failure message="READONLY You can&apos;t write against a read only replica." type="ReplyError">
ReplyError: READONLY You can&apos;t write against a read only replica.
 ❯ #decodeSimpleError ../node_modules/ioredis/built/resp/decoder.js:429:15
 ❯ #decodeTypeValue ../node_modules/ioredis/built/resp/decoder.js:111:91

⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯
Serialized Error: { command: { name: &apos;incr&apos;, args: [ &apos;orders&apos; ] } }
            </failure>
        </testcase>
        <testcase classname="shop.test.mjs" name="unclear missing field" time="0.008185058">
            <failure message="Cannot read properties of undefined (reading &apos;length&apos;)" type="TypeError">
TypeError: Cannot read properties of undefined (reading &apos;length&apos;)
 ❯ shop.test.mjs:40:22
            </failure>
        </testcase>
        <testcase classname="shop.test.mjs" name="passes despite ECONNRESET" time="0.000319118">
        </testcase>
    </testsuite>
</testsuites>
