//go:build integration

package redis

import (
	"testing"
	"time"

	"github.com/lunemq/lunemq/conf/value"
	"github.com/lunemq/lunemq/scripting/lua/lualib/dbtest"
)

func TestIntegrationRedis(t *testing.T) {
	server := dbtest.Redis(t)
	d := New(&Config{Host: "127.0.0.1", Port: server.Port, Password: value.NewSecret(server.Password), PoolSize: 2})
	r := dbtest.NewRig(t, "redis", d)
	prefix := `assert(redis.ensure_pool({pool_id = "p"}) == true) local function cmd(...) return redis.cmd("p", ...) end `
	r.StopsReading(prefix + `cmd("setrange large 100000000 x") cmd("get large")`)
	r.StopsReading(prefix + `cmd("del large") cmd("eval", "for i = 1, 100 do redis.call('rpush', 'large', ('x'):rep(1000000)) end", 0) cmd("lrange large 0 -1")`)
	r.Passes(prefix + `assert(#cmd("lrange large 0 2") == 3 and cmd("del large") == "1")`)
	r.Passes(prefix + `
		assert(cmd("set mykey Hello") == true and cmd("get mykey") == "Hello" and cmd("get nothing") == nil)
		assert(cmd("SET mykey again NX") == nil and cmd("set other x xx") == nil)
		assert(cmd("set n 10") == true and cmd("incr n") == "11" and cmd("incrby", "n", 4) == "15")
		local list = cmd("mget mykey nothing n")
		assert(list[1] == "Hello" and list[2] == nil and list[3] == "15")
		assert(cmd("expire n 100") == "1" and cmd("ttl n") == "100")
		assert(cmd("rpush", "l", {"a", "b c", 3}) == "3" and cmd("lrange l 0 -1")[2] == "b c")
		assert(cmd("hset", "h", {field = "value"}) == "1" and cmd("hget h field") == "value" and cmd("hgetall h")[2] == "value")
		assert(cmd("lpush mykey x") == false, "an error reply")
		assert(cmd("set", "with blanks", "a b\r\nc") == true and cmd("get", "with blanks") == "a b\r\nc")
		local key = "with blanks"
		assert(cmd("get " .. key) == "a b\r\nc", "a key with blanks at run time")
		local client_id = 'x" "y'
		assert(cmd("set", json.encode({"", client_id, "u"}), "v") == true and cmd("get " .. json.encode({"", client_id, "u"})) == "v")`)
	r.Fails(prefix+`local key = "k v EX 1" cmd("set " .. key)`, "built at run time")
	r.Fails(prefix+`local key = "k x" cmd("set " .. key, "value")`, "built at run time")
	r.Fails(prefix+`compatibility = "vernemq" local id = "A" cmd("sismember " .. string.lower("banned " .. id))`, "wrong number of arguments")
	r.Fails(prefix+`compatibility = "vernemq" cmd("set k v " .. string.lower("EX 1"))`, "syntax error")
	r.Passes(prefix + `assert(cmd("sismember", "banned") == false and cmd("incr mykey") == false)`)
	r.Fails(prefix+`cmd("multi")`, "changes a connection")
	r.Fails(prefix+`cmd("SUBSCRIBE x")`, "changes a connection")
	r.Fails(prefix+`cmd(" ")`, "the command is empty")
	r.Fails(prefix+`cmd("get", print)`, "a function cannot be passed on")
	r.Fails(`redis.cmd("none", "get x")`, `unknown pool "none"`)
	r.Fails(`redis.ensure_pool({pool_id = "wrong", password = "wrong"}) redis.cmd("wrong", "get x")`, "WRONGPASS")
	r.Fails(`redis.ensure_pool({pool_id = "without", password = ""}) redis.cmd("without", "get x")`, "NOAUTH")
	r.Passes(`redis.ensure_pool({pool_id = "one", database = 1}) assert(redis.cmd("one", "get mykey") == nil)`)
	r.Passes(prefix + `assert(cmd("ACL SETUSER worker on >w0rk ~mykey +get +hello +auth") == true)
		redis.ensure_pool({pool_id = "worker", user = "worker", password = "w0rk"})
		assert(redis.cmd("worker", "get mykey") == "Hello")`)
	r.Fails(`redis.ensure_pool({pool_id = "worker", user = "worker", password = "w0rk"}) redis.cmd("worker", "get n")`, "NOPERM")
	r.Passes(prefix + `assert(cmd("config set timeout 1") == true)`)
	<-time.After(3 * time.Second)
	r.Passes(prefix + `assert(cmd("get mykey") == "Hello", "the server has closed the idle connection")`)
	r.Survives(server, prefix+`assert(cmd("set mykey Hello") == true)`)
}
