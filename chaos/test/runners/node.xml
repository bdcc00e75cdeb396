<?xml version="1.0" encoding="utf-8"?>
<testsuites>
	<testcase name="wrong value" time="0.087332" classname="test" file="/shop/shop.node.cjs">
		<failure type="testCodeFailure" message="Expected values to be strictly equal:&#10;&#10;2 !== 1">
[Error [ERR_TEST_FAILURE]: Expected values to be strictly equal:

2 !== 1
] {
  code: 'ERR_TEST_FAILURE',
  failureType: 'testCodeFailure',
  cause: AssertionError [ERR_ASSERTION]: Expected values to be strictly equal:
  
  2 !== 1
  
      at TestContext.&lt;anonymous> (/shop/shop.node.cjs:6:10)
      at process.processTicksAndRejections (node:internal/process/task_queues:104:5)
      at async Test.run (node:internal/test_runner/test:1453:7)
      at async startSubtestAfterBootstrap (node:internal/test_runner/harness:363:3) {
    generatedMessage: true,
    code: 'ERR_ASSERTION',
    actual: 2,
    expected: 1,
    operator: 'strictEqual',
    diff: 'simple'
  }
}
		</failure>
	</testcase>
	<testcase name="wrong value after a retry" time="0.028993" classname="test" file="/shop/shop.node.cjs">
		<failure type="testCodeFailure" message="Expected values to be strictly deep-equal:&#10;+ actual - expected&#10;&#10;  {&#10;+   count: 2&#10;-   count: 1&#10;  }">
[Error [ERR_TEST_FAILURE]: Expected values to be strictly deep-equal:
+ actual - expected

  {
+   count: 2
-   count: 1
  }
] {
  code: 'ERR_TEST_FAILURE',
  failureType: 'testCodeFailure',
  cause: AssertionError [ERR_ASSERTION]: Expected values to be strictly deep-equal:
  + actual - expected
  
    {
  +   count: 2
  -   count: 1
    }
  
      at TestContext.&lt;anonymous> (/shop/shop.node.cjs:11:10)
      at process.processTicksAndRejections (node:internal/process/task_queues:104:5)
      at async Test.run (node:internal/test_runner/test:1453:7)
      at async Test.processPendingSubtests (node:internal/test_runner/test:1018:7) {
    generatedMessage: true,
    code: 'ERR_ASSERTION',
    actual: { count: 2 },
    expected: { count: 1 },
    operator: 'deepStrictEqual',
    diff: 'simple'
  }
}
		</failure>
	</testcase>
	<testcase name="wrong value of 500" time="0.016159" classname="test" file="/shop/shop.node.cjs">
		<failure type="testCodeFailure" message="Expected values to be strictly equal:&#10;&#10;500 !== 250">
[Error [ERR_TEST_FAILURE]: Expected values to be strictly equal:

500 !== 250
] {
  code: 'ERR_TEST_FAILURE',
  failureType: 'testCodeFailure',
  cause: AssertionError [ERR_ASSERTION]: Expected values to be strictly equal:
  
  500 !== 250
  
      at TestContext.&lt;anonymous> (/shop/shop.node.cjs:15:10)
      at process.processTicksAndRejections (node:internal/process/task_queues:104:5)
      at async Test.run (node:internal/test_runner/test:1453:7)
      at async Test.processPendingSubtests (node:internal/test_runner/test:1018:7) {
    generatedMessage: true,
    code: 'ERR_ASSERTION',
    actual: 500,
    expected: 250,
    operator: 'strictEqual',
    diff: 'simple'
  }
}
		</failure>
	</testcase>
	<testcase name="refused connection" time="0.011548" classname="test" file="/shop/shop.node.cjs">
		<failure type="testCodeFailure" message="fetch failed">
[Error [ERR_TEST_FAILURE]: fetch failed] {
  code: 'ERR_TEST_FAILURE',
  failureType: 'testCodeFailure',
  cause: [TypeError [Error]: fetch failed] {
    [cause]: Error: connect ECONNREFUSED 127.0.0.1:47001
        at TCPConnectWrap.afterConnect [as oncomplete] (node:net:2085:16) {
      errno: -111,
      code: 'ECONNREFUSED',
      syscall: 'connect',
      address: '127.0.0.1',
      port: 47001
    }
  }
}
		</failure>
	</testcase>
	<testcase name="refused by timeout" time="0.057325" classname="test" file="/shop/shop.node.cjs">
		<failure type="testCodeFailure" message="The operation was aborted due to timeout">
[Error [ERR_TEST_FAILURE]: The operation was aborted due to timeout] { code: 'ERR_TEST_FAILURE', failureType: 'testCodeFailure', cause: [TimeoutError: The operation was aborted due to timeout] }
		</failure>
	</testcase>
	<testcase name="status compared" time="0.012772" classname="test" file="/shop/shop.node.cjs">
		<failure type="testCodeFailure" message="Expected values to be strictly equal:&#10;&#10;503 !== 200">
[Error [ERR_TEST_FAILURE]: Expected values to be strictly equal:

503 !== 200
] {
  code: 'ERR_TEST_FAILURE',
  failureType: 'testCodeFailure',
  cause: AssertionError [ERR_ASSERTION]: Expected values to be strictly equal:
  
  503 !== 200
  
      at TestContext.&lt;anonymous> (/shop/shop.node.cjs:24:10)
      at process.processTicksAndRejections (node:internal/process/task_queues:104:5)
      at async Test.run (node:internal/test_runner/test:1453:7)
      at async Test.processPendingSubtests (node:internal/test_runner/test:1018:7) {
    generatedMessage: true,
    code: 'ERR_ASSERTION',
    actual: 503,
    expected: 200,
    operator: 'strictEqual',
    diff: 'simple'
  }
}
		</failure>
	</testcase>
	<testcase name="unclear ok" time="0.017253" classname="test" file="/shop/shop.node.cjs">
		<failure type="testCodeFailure" message="The expression evaluated to a falsy value:&#10;&#10;  assert.ok(response.ok)">
[Error [ERR_TEST_FAILURE]: The expression evaluated to a falsy value:

  assert.ok(response.ok)
] {
  code: 'ERR_TEST_FAILURE',
  failureType: 'testCodeFailure',
  cause: AssertionError [ERR_ASSERTION]: The expression evaluated to a falsy value:
  
    assert.ok(response.ok)
  
      at TestContext.&lt;anonymous> (/shop/shop.node.cjs:28:10)
      at process.processTicksAndRejections (node:internal/process/task_queues:104:5)
      at async Test.run (node:internal/test_runner/test:1453:7)
      at async Test.processPendingSubtests (node:internal/test_runner/test:1018:7) {
    generatedMessage: true,
    code: 'ERR_ASSERTION',
    actual: false,
    expected: true,
    operator: '==',
    diff: 'simple'
  }
}
		</failure>
	</testcase>
	<testcase name="empty body parsed" time="0.013046" classname="test" file="/shop/shop.node.cjs">
		<failure type="testCodeFailure" message="Unexpected end of JSON input">
[Error [ERR_TEST_FAILURE]: Unexpected end of JSON input] {
  code: 'ERR_TEST_FAILURE',
  failureType: 'testCodeFailure',
  cause: SyntaxError [Error]: Unexpected end of JSON input
      at JSON.parse (&lt;anonymous>)
      at parseJSONFromBytes (node:internal/deps/undici/undici:2985:19)
      at successSteps (node:internal/deps/undici/undici:7294:27)
      at readAllBytes (node:internal/deps/undici/undici:4441:13)
      at process.processTicksAndRejections (node:internal/process/task_queues:104:5)
}
		</failure>
	</testcase>
	<testcase name="database deadlock" time="0.087089" classname="test" file="/shop/shop.node.cjs">
		<failure type="testCodeFailure" message="deadlock detected">
[Error [ERR_TEST_FAILURE]: deadlock detected] {
  code: 'ERR_TEST_FAILURE',
  failureType: 'testCodeFailure',
  cause: error: deadlock detected
      at /shop/node_modules/pg/lib/client.js:694:17
      at process.processTicksAndRejections (node:internal/process/task_queues:104:5)
      at async exports.sell (/shop/client.cjs:4:133)
      at async TestContext.&lt;anonymous> (/shop/shop.node.cjs:34:3)
      at async Test.run (node:internal/test_runner/test:1453:7)
      at async Test.processPendingSubtests (node:internal/test_runner/test:1018:7) {
    length: 45,
    severity: 'ERROR',
    code: '40P01',
    detail: undefined,
    hint: undefined,
    position: undefined,
    internalPosition: undefined,
    internalQuery: undefined,
    where: undefined,
    schema: undefined,
    table: undefined,
    column: undefined,
    dataType: undefined,
    constraint: undefined,
    file: undefined,
    line: undefined,
    routine: undefined
  }
}
		</failure>
	</testcase>
	<testcase name="database read-only" time="0.035647" classname="test" file="/shop/shop.node.cjs">
		<failure type="testCodeFailure" message="READONLY You can't write against a read only replica.">
[Error [ERR_TEST_FAILURE]: READONLY You can't write against a read only replica.] {
  code: 'ERR_TEST_FAILURE',
  failureType: 'testCodeFailure',
  cause: Error [ReplyError]: READONLY You can't write against a read only replica.
      at #decodeSimpleError (/shop/node_modules/ioredis/built/resp/decoder.js:429:15)
      at #decodeTypeValue (/shop/node_modules/ioredis/built/resp/decoder.js:111:91) {
    command: { name: 'incr', args: [Array] }
  }
}
		</failure>
	</testcase>
	<testcase name="unclear missing field" time="0.015134" classname="test" file="/shop/shop.node.cjs">
		<failure type="testCodeFailure" message="Cannot read properties of undefined (reading 'length')">
[Error [ERR_TEST_FAILURE]: Cannot read properties of undefined (reading 'length')] {
  code: 'ERR_TEST_FAILURE',
  failureType: 'testCodeFailure',
  cause: TypeError [Error]: Cannot read properties of undefined (reading 'length')
      at TestContext.&lt;anonymous> (/shop/shop.node.cjs:41:28)
      at process.processTicksAndRejections (node:internal/process/task_queues:104:5)
      at async Test.run (node:internal/test_runner/test:1453:7)
      at async Test.processPendingSubtests (node:internal/test_runner/test:1018:7)
}
		</failure>
	</testcase>
	<testcase name="passes despite ECONNRESET" time="0.000804" classname="test" file="/shop/shop.node.cjs"/>
	<!-- tests 12 -->
	<!-- suites 0 -->
	<!-- pass 1 -->
	<!-- fail 11 -->
	<!-- cancelled 0 -->
	<!-- skipped 0 -->
	<!-- todo 0 -->
	<!-- duration_ms 597.002562 -->
</testsuites>
