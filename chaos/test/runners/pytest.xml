<?xml version="1.0" encoding="utf-8"?><testsuites name="pytest tests"><testsuite name="pytest" errors="0" failures="11" skipped="0" tests="12" time="1.416" timestamp="2027-01-08T18:02:43.795843+00:00" hostname="ci"><testcase classname="test_shop" name="test_refused_connection" time="0.018"><failure message="requests.exceptions.ConnectionError: HTTPConnectionPool(host='127.0.0.1', port=47001): Max retries exceeded with url: / (Caused by NewConnectionError(&quot;HTTPConnection(host='127.0.0.1', port=47001): Failed to establish a new connection: [Errno 111] Connection refused&quot;))">self = &lt;HTTPConnection(host='127.0.0.1', port=47001) at 0x7fa582d578c0&gt;

&gt;   ???

/usr/lib/python3.14/site-packages/urllib3/connection.py:239: 
_ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 
/usr/lib/python3.14/site-packages/urllib3/util/connection.py:85: in create_connection
    ???
_ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 

address = ('127.0.0.1', 47001), timeout = None, source_address = None
socket_options = [(6, 1, 1)]

&gt;   ???
E   ConnectionRefusedError: [Errno 111] Connection refused

/usr/lib/python3.14/site-packages/urllib3/util/connection.py:73: ConnectionRefusedError

The above exception was the direct cause of the following exception:

self = &lt;urllib3.connectionpool.HTTPConnectionPool object at 0x7fa582d574d0&gt;
method = 'GET', url = '/', body = None
headers = {'User-Agent': 'python-requests/2.34.2', 'Accept-Encoding': 'gzip, deflate, br, zstd', 'Accept': '*/*', 'Connection': 'keep-alive'}
retries = Retry(total=0, connect=None, read=False, redirect=None, status=None)
redirect = False, assert_same_host = False
timeout = Timeout(connect=None, read=None, total=None), pool_timeout = None
release_conn = False, chunked = False, body_pos = None, preload_content = False
decode_content = False, response_kw = {}

&gt;   ???

/usr/lib/python3.14/site-packages/urllib3/connectionpool.py:793: 
_ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 
/usr/lib/python3.14/site-packages/urllib3/connectionpool.py:499: in _make_request
    ???
/usr/lib/python3.14/site-packages/urllib3/connection.py:567: in request
    ???
/usr/lib/python3.14/http/client.py:1381: in endheaders
    ???
/usr/lib/python3.14/http/client.py:1141: in _send_output
    ???
/usr/lib/python3.14/http/client.py:1085: in send
    ???
/usr/lib/python3.14/site-packages/urllib3/connection.py:398: in connect
    ???
_ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 

self = &lt;HTTPConnection(host='127.0.0.1', port=47001) at 0x7fa582d578c0&gt;

&gt;   ???
E   urllib3.exceptions.NewConnectionError: HTTPConnection(host='127.0.0.1', port=47001): Failed to establish a new connection: [Errno 111] Connection refused

/usr/lib/python3.14/site-packages/urllib3/connection.py:254: NewConnectionError

The above exception was the direct cause of the following exception:

self = &lt;requests.adapters.HTTPAdapter object at 0x7fa5843af9d0&gt;
request = &lt;PreparedRequest [GET]&gt;, stream = False, timeout = None
verify = '/etc/ssl/certs/ca-certificates.crt', cert = None
proxies = OrderedDict()

&gt;   ???

/usr/lib/python3.14/site-packages/requests/adapters.py:696: 
_ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 
/usr/lib/python3.14/site-packages/urllib3/connectionpool.py:847: in urlopen
    ???
_ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 

self = Retry(total=0, connect=None, read=False, redirect=None, status=None)
method = 'GET', url = '/', response = None
error = NewConnectionError("HTTPConnection(host='127.0.0.1', port=47001): Failed to establish a new connection: [Errno 111] Connection refused")
_pool = &lt;urllib3.connectionpool.HTTPConnectionPool object at 0x7fa582d574d0&gt;
_stacktrace = &lt;traceback object at 0x7fa582cc0380&gt;

&gt;   ???
E   urllib3.exceptions.MaxRetryError: HTTPConnectionPool(host='127.0.0.1', port=47001): Max retries exceeded with url: / (Caused by NewConnectionError("HTTPConnection(host='127.0.0.1', port=47001): Failed to establish a new connection: [Errno 111] Connection refused"))

/usr/lib/python3.14/site-packages/urllib3/util/retry.py:555: MaxRetryError

During handling of the above exception, another exception occurred:

    def test_refused_connection():
&gt;       requests.get(DOWN)

test_shop.py:8: 
_ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 
/usr/lib/python3.14/site-packages/requests/api.py:87: in get
    ???
/usr/lib/python3.14/site-packages/requests/api.py:71: in request
    ???
/usr/lib/python3.14/site-packages/requests/sessions.py:651: in request
    ???
/usr/lib/python3.14/site-packages/requests/sessions.py:784: in send
    ???
_ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 

self = &lt;requests.adapters.HTTPAdapter object at 0x7fa5843af9d0&gt;
request = &lt;PreparedRequest [GET]&gt;, stream = False, timeout = None
verify = '/etc/ssl/certs/ca-certificates.crt', cert = None
proxies = OrderedDict()

&gt;   ???
E   requests.exceptions.ConnectionError: HTTPConnectionPool(host='127.0.0.1', port=47001): Max retries exceeded with url: / (Caused by NewConnectionError("HTTPConnection(host='127.0.0.1', port=47001): Failed to establish a new connection: [Errno 111] Connection refused"))

/usr/lib/python3.14/site-packages/requests/adapters.py:729: ConnectionError</failure></testcase><testcase classname="test_shop" name="test_refused_by_timeout" time="0.062"><failure message="requests.exceptions.ReadTimeout: HTTPConnectionPool(host='127.0.0.1', port=47080): Read timed out. (read timeout=0.05)">self = &lt;urllib3.connectionpool.HTTPConnectionPool object at 0x7fa582cc5450&gt;
conn = &lt;HTTPConnection(host='127.0.0.1', port=47080) at 0x7fa582cc56d0&gt;
method = 'GET', url = '/slow', body = None
headers = {'User-Agent': 'python-requests/2.34.2', 'Accept-Encoding': 'gzip, deflate, br, zstd', 'Accept': '*/*', 'Connection': 'keep-alive'}
retries = Retry(total=0, connect=None, read=False, redirect=None, status=None)
timeout = Timeout(connect=0.05, read=0.05, total=None), chunked = False
response_conn = &lt;HTTPConnection(host='127.0.0.1', port=47080) at 0x7fa582cc56d0&gt;
preload_content = False, decode_content = False, enforce_content_length = True

&gt;   ???

/usr/lib/python3.14/site-packages/urllib3/connectionpool.py:540: 
_ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 
/usr/lib/python3.14/site-packages/urllib3/connection.py:638: in getresponse
    ???
/usr/lib/python3.14/http/client.py:1478: in getresponse
    ???
/usr/lib/python3.14/http/client.py:343: in begin
    ???
/usr/lib/python3.14/http/client.py:304: in _read_status
    ???
_ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 

self = &lt;socket.SocketIO object at 0x7fa582c79960&gt;
b = &lt;memory at 0x7fa582d66380&gt;

&gt;   ???
E   TimeoutError: timed out

/usr/lib/python3.14/socket.py:729: TimeoutError

The above exception was the direct cause of the following exception:

self = &lt;requests.adapters.HTTPAdapter object at 0x7fa582cb90f0&gt;
request = &lt;PreparedRequest [GET]&gt;, stream = False, timeout = 0.05
verify = '/etc/ssl/certs/ca-certificates.crt', cert = None
proxies = OrderedDict()

&gt;   ???

/usr/lib/python3.14/site-packages/requests/adapters.py:696: 
_ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 
/usr/lib/python3.14/site-packages/urllib3/connectionpool.py:847: in urlopen
    ???
/usr/lib/python3.14/site-packages/urllib3/util/retry.py:510: in increment
    ???
/usr/lib/python3.14/site-packages/urllib3/util/util.py:39: in reraise
    ???
/usr/lib/python3.14/site-packages/urllib3/connectionpool.py:793: in urlopen
    ???
/usr/lib/python3.14/site-packages/urllib3/connectionpool.py:542: in _make_request
    ???
_ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 

self = &lt;urllib3.connectionpool.HTTPConnectionPool object at 0x7fa582cc5450&gt;
err = TimeoutError('timed out'), url = '/slow', timeout_value = 0.05

&gt;   ???
E   urllib3.exceptions.ReadTimeoutError: HTTPConnectionPool(host='127.0.0.1', port=47080): Read timed out. (read timeout=0.05)

/usr/lib/python3.14/site-packages/urllib3/connectionpool.py:373: ReadTimeoutError

During handling of the above exception, another exception occurred:

    def test_refused_by_timeout():
&gt;       requests.get(UP + "/slow", timeout=0.05)

test_shop.py:11: 
_ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 
/usr/lib/python3.14/site-packages/requests/api.py:87: in get
    ???
/usr/lib/python3.14/site-packages/requests/api.py:71: in request
    ???
/usr/lib/python3.14/site-packages/requests/sessions.py:651: in request
    ???
/usr/lib/python3.14/site-packages/requests/sessions.py:784: in send
    ???
_ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 

self = &lt;requests.adapters.HTTPAdapter object at 0x7fa582cb90f0&gt;
request = &lt;PreparedRequest [GET]&gt;, stream = False, timeout = 0.05
verify = '/etc/ssl/certs/ca-certificates.crt', cert = None
proxies = OrderedDict()

&gt;   ???
E   requests.exceptions.ReadTimeout: HTTPConnectionPool(host='127.0.0.1', port=47080): Read timed out. (read timeout=0.05)

/usr/lib/python3.14/site-packages/requests/adapters.py:742: ReadTimeout</failure></testcase><testcase classname="test_shop" name="test_status_compared" time="0.022"><failure message="AssertionError: assert 503 == 200&#10; +  where 503 = &lt;Response [503]&gt;.status_code&#10; +    where &lt;Response [503]&gt; = &lt;function get at 0x7fa582ca4bf0&gt;('http://127.0.0.1:47503')&#10; +      where &lt;function get at 0x7fa582ca4bf0&gt; = requests.get">def test_status_compared():
&gt;       assert requests.get(BUSY).status_code == 200
E       AssertionError: assert 503 == 200
E        +  where 503 = &lt;Response [503]&gt;.status_code
E        +    where &lt;Response [503]&gt; = &lt;function get at 0x7fa582ca4bf0&gt;('http://127.0.0.1:47503')
E        +      where &lt;function get at 0x7fa582ca4bf0&gt; = requests.get

test_shop.py:14: AssertionError</failure></testcase><testcase classname="test_shop" name="test_status_not_ok" time="0.017"><failure message="assert False&#10; +  where False = &lt;Response [503]&gt;.ok">def test_status_not_ok():
        response = requests.get(BUSY)
&gt;       assert response.ok
E       assert False
E        +  where False = &lt;Response [503]&gt;.ok

test_shop.py:18: AssertionError</failure></testcase><testcase classname="test_shop" name="test_status_raised" time="0.028"><failure message="requests.exceptions.HTTPError: 503 Server Error: Service Unavailable for url: http://127.0.0.1:47503/">def test_status_raised():
&gt;       requests.get(BUSY).raise_for_status()

test_shop.py:21: 
_ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 

self = &lt;Response [503]&gt;

&gt;   ???
E   requests.exceptions.HTTPError: 503 Server Error: Service Unavailable for url: http://127.0.0.1:47503/

/usr/lib/python3.14/site-packages/requests/models.py:1167: HTTPError</failure></testcase><testcase classname="test_shop" name="test_empty_body_parsed" time="0.009"><failure message="requests.exceptions.JSONDecodeError: Expecting value: line 1 column 1 (char 0)">self = &lt;Response [503]&gt;, kwargs = {}

&gt;   ???

/usr/lib/python3.14/site-packages/requests/models.py:1116: 
_ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 
/usr/lib/python3.14/json/__init__.py:352: in loads
    ???
/usr/lib/python3.14/json/decoder.py:345: in decode
    ???
_ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 

self = &lt;json.decoder.JSONDecoder object at 0x7fa5855ce270&gt;, s = '', idx = 0

&gt;   ???
E   json.decoder.JSONDecodeError: Expecting value: line 1 column 1 (char 0)

/usr/lib/python3.14/json/decoder.py:363: JSONDecodeError

During handling of the above exception, another exception occurred:

    def test_empty_body_parsed():
&gt;       requests.get(BUSY).json()

test_shop.py:24: 
_ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 

self = &lt;Response [503]&gt;, kwargs = {}

&gt;   ???
E   requests.exceptions.JSONDecodeError: Expecting value: line 1 column 1 (char 0)

/usr/lib/python3.14/site-packages/requests/models.py:1120: JSONDecodeError</failure></testcase><testcase classname="test_shop" name="test_database_deadlock" time="0.036"><failure message="psycopg.errors.DeadlockDetected: deadlock detected">def test_database_deadlock():
        with psycopg.connect("postgres://lab@127.0.0.1:47433/postgres?sslmode=disable") as db:
&gt;           db.execute("update stock set count = 0")

test_shop.py:28: 
_ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 

self = &lt;psycopg.Connection [BAD] at 0x7fa582cdcc20&gt;
query = 'update stock set count = 0', params = None, prepare = None
binary = False

&gt;   ???
E   psycopg.errors.DeadlockDetected: deadlock detected

/usr/lib/python3.14/site-packages/psycopg/connection.py:300: DeadlockDetected</failure></testcase><testcase classname="test_shop" name="test_unclear_missing_field" time="0.020"><failure message="KeyError: 'items'">def test_unclear_missing_field():
&gt;       assert len(requests.get(UP).json()["items"]) == 1
                   ^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^
E       KeyError: 'items'

test_shop.py:31: KeyError</failure></testcase><testcase classname="test_shop" name="test_wrong_value_before_a_handler" time="0.028"><failure message="assert 2 == 1">def test_wrong_value_before_a_handler():
        assert requests.get(UP).json()["count"] &gt; 0
        try:
            order = requests.get(UP).json()
        except requests.ConnectionError:
            return
&gt;       assert order["count"] == 1
E       assert 2 == 1

test_shop.py:39: AssertionError</failure></testcase><testcase classname="test_shop" name="test_wrong_value_after_a_retry" time="0.011"><failure message="AssertionError: assert {'count': 2} == {'count': 1}&#10;  &#10;  Differing items:&#10;  {'count': 2} != {'count': 1}&#10;  Use -v to get more diff">self = &lt;HTTPConnection(host='127.0.0.1', port=47001) at 0x7fa582c8de10&gt;

&gt;   ???

/usr/lib/python3.14/site-packages/urllib3/connection.py:239: 
_ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 
/usr/lib/python3.14/site-packages/urllib3/util/connection.py:85: in create_connection
    ???
_ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 

address = ('127.0.0.1', 47001), timeout = None, source_address = None
socket_options = [(6, 1, 1)]

&gt;   ???
E   ConnectionRefusedError: [Errno 111] Connection refused

/usr/lib/python3.14/site-packages/urllib3/util/connection.py:73: ConnectionRefusedError

The above exception was the direct cause of the following exception:

self = &lt;urllib3.connectionpool.HTTPConnectionPool object at 0x7fa582c56150&gt;
method = 'GET', url = '/', body = None
headers = {'User-Agent': 'python-requests/2.34.2', 'Accept-Encoding': 'gzip, deflate, br, zstd', 'Accept': '*/*', 'Connection': 'keep-alive'}
retries = Retry(total=0, connect=None, read=False, redirect=None, status=None)
redirect = False, assert_same_host = False
timeout = Timeout(connect=None, read=None, total=None), pool_timeout = None
release_conn = False, chunked = False, body_pos = None, preload_content = False
decode_content = False, response_kw = {}

&gt;   ???

/usr/lib/python3.14/site-packages/urllib3/connectionpool.py:793: 
_ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 
/usr/lib/python3.14/site-packages/urllib3/connectionpool.py:499: in _make_request
    ???
/usr/lib/python3.14/site-packages/urllib3/connection.py:567: in request
    ???
/usr/lib/python3.14/http/client.py:1381: in endheaders
    ???
/usr/lib/python3.14/http/client.py:1141: in _send_output
    ???
/usr/lib/python3.14/http/client.py:1085: in send
    ???
/usr/lib/python3.14/site-packages/urllib3/connection.py:398: in connect
    ???
_ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 

self = &lt;HTTPConnection(host='127.0.0.1', port=47001) at 0x7fa582c8de10&gt;

&gt;   ???
E   urllib3.exceptions.NewConnectionError: HTTPConnection(host='127.0.0.1', port=47001): Failed to establish a new connection: [Errno 111] Connection refused

/usr/lib/python3.14/site-packages/urllib3/connection.py:254: NewConnectionError

The above exception was the direct cause of the following exception:

self = &lt;requests.adapters.HTTPAdapter object at 0x7fa582c92a30&gt;
request = &lt;PreparedRequest [GET]&gt;, stream = False, timeout = None
verify = '/etc/ssl/certs/ca-certificates.crt', cert = None
proxies = OrderedDict()

&gt;   ???

/usr/lib/python3.14/site-packages/requests/adapters.py:696: 
_ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 
/usr/lib/python3.14/site-packages/urllib3/connectionpool.py:847: in urlopen
    ???
_ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 

self = Retry(total=0, connect=None, read=False, redirect=None, status=None)
method = 'GET', url = '/', response = None
error = NewConnectionError("HTTPConnection(host='127.0.0.1', port=47001): Failed to establish a new connection: [Errno 111] Connection refused")
_pool = &lt;urllib3.connectionpool.HTTPConnectionPool object at 0x7fa582c56150&gt;
_stacktrace = &lt;traceback object at 0x7fa582cc2100&gt;

&gt;   ???
E   urllib3.exceptions.MaxRetryError: HTTPConnectionPool(host='127.0.0.1', port=47001): Max retries exceeded with url: / (Caused by NewConnectionError("HTTPConnection(host='127.0.0.1', port=47001): Failed to establish a new connection: [Errno 111] Connection refused"))

/usr/lib/python3.14/site-packages/urllib3/util/retry.py:555: MaxRetryError

During handling of the above exception, another exception occurred:

    def test_wrong_value_after_a_retry():
        try:
&gt;           requests.get(DOWN)

test_shop.py:43: 
_ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 
/usr/lib/python3.14/site-packages/requests/api.py:87: in get
    ???
/usr/lib/python3.14/site-packages/requests/api.py:71: in request
    ???
/usr/lib/python3.14/site-packages/requests/sessions.py:651: in request
    ???
/usr/lib/python3.14/site-packages/requests/sessions.py:784: in send
    ???
_ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ 

self = &lt;requests.adapters.HTTPAdapter object at 0x7fa582c92a30&gt;
request = &lt;PreparedRequest [GET]&gt;, stream = False, timeout = None
verify = '/etc/ssl/certs/ca-certificates.crt', cert = None
proxies = OrderedDict()

&gt;   ???
E   requests.exceptions.ConnectionError: HTTPConnectionPool(host='127.0.0.1', port=47001): Max retries exceeded with url: / (Caused by NewConnectionError("HTTPConnection(host='127.0.0.1', port=47001): Failed to establish a new connection: [Errno 111] Connection refused"))

/usr/lib/python3.14/site-packages/requests/adapters.py:729: ConnectionError

During handling of the above exception, another exception occurred:

    def test_wrong_value_after_a_retry():
        try:
            requests.get(DOWN)
        except requests.ConnectionError as error:
            logging.error("retrying after %s", error)
&gt;           assert requests.get(UP).json() == {"count": 1}
E           AssertionError: assert {'count': 2} == {'count': 1}
E             
E             Differing items:
E             {'count': 2} != {'count': 1}
E             Use -v to get more diff

test_shop.py:46: AssertionError</failure></testcase><testcase classname="test_shop" name="test_wrong_value" time="0.004"><failure message="assert 2 == 1">def test_wrong_value():
        count = requests.get(UP).json()["count"]
&gt;       assert count == 1
E       assert 2 == 1

test_shop.py:50: AssertionError</failure></testcase><testcase classname="test_shop" name="test_passes" time="0.001" /></testsuite></testsuites>