<?xml version="1.0" encoding="UTF-8"?>
<testsuite xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:noNamespaceSchemaLocation="https://maven.apache.org/surefire/maven-surefire-plugin/xsd/surefire-test-report.xsd" name="VintageTest" time="4.054" tests="6" errors="2" skipped="0" failures="3">
  <testcase name="refusedConnection" classname="VintageTest" time="2.405">
    <error type="java.net.ConnectException">java.net.ConnectException
	at VintageTest.get(VintageTest.java:7)
	at VintageTest.refusedConnection(VintageTest.java:11)
Caused by: java.net.ConnectException
Caused by: java.nio.channels.ClosedChannelException
</error>
  </testcase>
  <testcase name="unclearOk" classname="VintageTest" time="0.339">
    <failure type="java.lang.AssertionError">java.lang.AssertionError
	at VintageTest.unclearOk(VintageTest.java:13)
</failure>
  </testcase>
  <testcase name="databaseDeadlock" classname="VintageTest" time="0.851">
    <error message="ERROR: deadlock detected" type="org.postgresql.util.PSQLException">org.postgresql.util.PSQLException: ERROR: deadlock detected
	at VintageTest.databaseDeadlock(VintageTest.java:15)
</error>
  </testcase>
  <testcase name="passes" classname="VintageTest" time="0"/>
  <testcase name="statusCompared" classname="VintageTest" time="0.032">
    <failure message="expected:&lt;200&gt; but was:&lt;503&gt;" type="java.lang.AssertionError"><![CDATA[java.lang.AssertionError: expected:<200> but was:<503>
	at VintageTest.statusCompared(VintageTest.java:12)
]]></failure>
  </testcase>
  <testcase name="wrongValue" classname="VintageTest" time="0.05">
    <failure message="expected:&lt;1&gt; but was:&lt;2&gt;" type="java.lang.AssertionError"><![CDATA[java.lang.AssertionError: expected:<1> but was:<2>
	at VintageTest.wrongValue(VintageTest.java:10)
]]></failure>
  </testcase>
</testsuite>