-- A client identifier must begin with the user name and a dash, and no client may
-- subscribe to everything. Clients without a user name are refused, and so are
-- user names with a dash: "bob" could take the identifiers of "bob-smith". Keep
-- allow_anonymous off: anonymous clients do not pass auth_on_register.

compatibility = "lunemq" -- no implicit grants, even on a broker in VerneMQ mode

local function register(reg)
  local name = reg.username
  if not name or name:find("-", 1, true) or reg.client_id:sub(1, #name + 1) ~= name .. "-" then
    return false
  end
end

-- Entries with the QoS 128 are refused, and the ACL decides on the others.
local function narrow(m)
  local list, changed = {}, false
  for i, entry in ipairs(m.topics) do
    local filter = entry[1]:match("^$share/[^/]+/(.*)$") or entry[1]
    if filter:find("^[+/]*#$") then
      list[i], changed = {entry[1], 128}, true
    else
      list[i] = entry
    end
  end
  return changed and list or nil
end

hooks = {auth_on_register = register, auth_on_subscribe = narrow}
