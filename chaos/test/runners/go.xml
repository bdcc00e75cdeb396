<?xml version="1.0" encoding="UTF-8"?>
<testsuites tests="12" failures="11" errors="0" time="2.831595">
	<testsuite tests="12" failures="11" time="0.160000" name="_/shop" timestamp="2027-01-08T17:59:03Z">
		<testcase classname="_/shop" name="TestWrongValue" time="0.020000">
			<failure message="Failed" type="">=== RUN   TestWrongValue&#xA;    shop_test.go:27: count = 2, want 1&#xA;--- FAIL: TestWrongValue (0.02s)&#xA;</failure>
		</testcase>
		<testcase classname="_/shop" name="TestWrongValueAfterARetry" time="0.020000">
			<failure message="Failed" type="">=== RUN   TestWrongValueAfterARetry&#xA;    shop_test.go:32: retrying after Get &#34;http://127.0.0.1:47001&#34;: dial tcp 127.0.0.1:47001: connect: connection refused&#xA;    shop_test.go:34: &#xA;        &#x9;Error Trace:&#x9;/shop/shop_test.go:34&#xA;        &#x9;Error:      &#x9;Not equal: &#xA;        &#x9;            &#x9;expected: 1&#xA;        &#x9;            &#x9;actual  : 2&#xA;        &#x9;Test:       &#x9;TestWrongValueAfterARetry&#xA;--- FAIL: TestWrongValueAfterARetry (0.02s)&#xA;</failure>
		</testcase>
		<testcase classname="_/shop" name="TestOrders/wrong_value" time="0.010000">
			<failure message="Failed" type="">=== RUN   TestOrders/wrong_value&#xA;    shop_test.go:37: expected 1 order, got 2&#xA;--- FAIL: TestOrders/wrong_value (0.01s)&#xA;</failure>
		</testcase>
		<testcase classname="_/shop" name="TestOrders/refused_connection" time="0.000000">
			<failure message="Failed" type="">=== RUN   TestOrders/refused_connection&#xA;    shop_test.go:38: &#xA;        &#x9;Error Trace:&#x9;/shop/shop_test.go:38&#xA;        &#x9;Error:      &#x9;Received unexpected error:&#xA;        &#x9;            &#x9;Get &#34;http://127.0.0.1:47001&#34;: dial tcp 127.0.0.1:47001: connect: connection refused&#xA;        &#x9;Test:       &#x9;TestOrders/refused_connection&#xA;--- FAIL: TestOrders/refused_connection (0.00s)&#xA;</failure>
		</testcase>
		<testcase classname="_/shop" name="TestOrders" time="0.010000">
			<failure message="Failed" type="">=== RUN   TestOrders&#xA;--- FAIL: TestOrders (0.01s)&#xA;</failure>
		</testcase>
		<testcase classname="_/shop" name="TestUnclearErrorThenValue" time="0.000000">
			<failure message="Failed" type="">=== RUN   TestUnclearErrorThenValue&#xA;    shop_test.go:43: Get &#34;http://127.0.0.1:47001&#34;: dial tcp 127.0.0.1:47001: connect: connection refused&#xA;    shop_test.go:46: got 0, want 1&#xA;--- FAIL: TestUnclearErrorThenValue (0.00s)&#xA;</failure>
		</testcase>
		<testcase classname="_/shop" name="TestRefusedConnection" time="0.000000">
			<failure message="Failed" type="">=== RUN   TestRefusedConnection&#xA;    shop_test.go:51: Get &#34;http://127.0.0.1:47001&#34;: dial tcp 127.0.0.1:47001: connect: connection refused&#xA;--- FAIL: TestRefusedConnection (0.00s)&#xA;</failure>
		</testcase>
		<testcase classname="_/shop" name="TestStatusCompared" time="0.000000">
			<failure message="Failed" type="">=== RUN   TestStatusCompared&#xA;    shop_test.go:56: got 503, want 200&#xA;--- FAIL: TestStatusCompared (0.00s)&#xA;</failure>
		</testcase>
		<testcase classname="_/shop" name="TestStatusRequired" time="0.010000">
			<failure message="Failed" type="">=== RUN   TestStatusRequired&#xA;    shop_test.go:61: &#xA;        &#x9;Error Trace:&#x9;/shop/shop_test.go:61&#xA;        &#x9;Error:      &#x9;Not equal: &#xA;        &#x9;            &#x9;expected: 200&#xA;        &#x9;            &#x9;actual  : 503&#xA;        &#x9;Test:       &#x9;TestStatusRequired&#xA;--- FAIL: TestStatusRequired (0.01s)&#xA;</failure>
		</testcase>
		<testcase classname="_/shop" name="TestEmptyBodyParsed" time="0.010000">
			<failure message="Failed" type="">=== RUN   TestEmptyBodyParsed&#xA;    shop_test.go:65: decoding the order: EOF&#xA;--- FAIL: TestEmptyBodyParsed (0.01s)&#xA;</failure>
		</testcase>
		<testcase classname="_/shop" name="TestDatabaseDeadlock" time="0.060000">
			<failure message="Failed" type="">=== RUN   TestDatabaseDeadlock&#xA;    shop_test.go:71: pq: deadlock detected&#xA;--- FAIL: TestDatabaseDeadlock (0.06s)&#xA;</failure>
		</testcase>
		<testcase classname="_/shop" name="TestPasses" time="0.000000"></testcase>
	</testsuite>
</testsuites>