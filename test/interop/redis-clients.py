"""Uses the Redis port at the URL in the first argument with Debian's python3-redis."""
import sys

import redis

db = redis.Redis.from_url(sys.argv[1], client_name="python")
assert db.ping() and db.client_getname() == "python"
assert db.info()["server_name"] == "coterie"
assert db.client_info()["multi"] == -1 and db.client_info()["name"] == "python"
assert db.command()["get"]["arity"] == 2

assert db.set("py:bytes", bytes(range(256)), ex=1000)
assert db.get("py:bytes") == bytes(range(256)) and db.ttl("py:bytes") > 0
assert db.pipeline().set("py:n", 5).incr("py:n").get("py:n").execute() == [True, 6, b"6"]
assert db.hset("py:hash", mapping={"a": 1, "b": 2}) == 2
assert dict(db.hscan_iter("py:hash")) == db.hgetall("py:hash") == {b"a": b"1", b"b": b"2"}
assert db.sadd("py:set", "a", "b") == 2 and db.smembers("py:set") == {b"a", b"b"}

lock = db.lock("py:lock", timeout=1000)
assert lock.acquire(blocking=False) and not db.lock("py:lock").acquire(blocking=False)
assert lock.extend(5000) and db.ttl("py:lock") > 5000
lock.release()

print(*sorted(key.decode() for key in db.scan_iter("py:*")))
