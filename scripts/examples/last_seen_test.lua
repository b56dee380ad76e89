test.script("last_seen.lua")
test.call("on_client_wakeup", { client_id = "one" })
local m = test.published()[1]
test.equal(m.topic, "clients/one/last_seen")
test.equal(json.decode(m.payload).online, true)

-- These names would change the topic.
test.call("on_client_gone", { client_id = "a/b" })
test.call("on_client_wakeup", { client_id = "+" })
test.equal(#test.published(), 0)
