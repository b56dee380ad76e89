-- Authenticates clients whose password is a JSON Web Token (RFC 7519) signed with
-- HS256. The claim sub must be the user name; the claims pub and sub_to are
-- arrays of topic filters that the client may publish and subscribe to. The
-- connection is closed when the token expires. For tokens of an identity
-- provider, use the plugin jwt instead.
--
-- This script grants on purpose: it replaces the password file and the ACL file.
-- A persistent session keeps its subscriptions if the client returns with a
-- narrower token; "lunemq-admin session reauthorize" ends them.

compatibility = "lunemq" -- no implicit grants, even on a broker in VerneMQ mode

-- Put your secret between the quotes; "openssl rand -hex 32" makes one. Until then
-- all clients are refused. The global is set by jwt_test.lua only.
local secret = test_secret or ""
local configured = #secret >= 32
if not configured then
  log.error("all clients are refused: set secret to at least 32 random bytes")
end

-- claims returns the content of a token, or nil if it is not ours or too old.
local function claims(token)
  local head, body, signature = token:match("^([%w_-]+)%.([%w_-]+)%.([%w_-]+)$")
  if not head then
    return nil
  end
  local raw = crypto.base64url_decode(signature)
  local header = json.decode(crypto.base64url_decode(head) or "")
  if not raw or not header or header.alg ~= "HS256" then
    return nil
  end
  if not crypto.equal(raw, crypto.hmac("sha256", secret, head .. "." .. body)) then
    return nil
  end
  local c = json.decode(crypto.base64url_decode(body) or "")
  local now = os.time()
  if not c or type(c.exp) ~= "number" or c.exp <= now or (c.nbf and c.nbf > now) then
    return nil
  end
  return c
end

local function rules(filters)
  local list = {}
  for i, filter in ipairs(filters or {}) do
    list[i] = {pattern = filter}
  end
  return list
end

local function register(reg)
  if not configured or not reg.username or not reg.password then
    return false
  end
  local c = claims(obf.decrypt(reg.password))
  if not c or c.sub ~= reg.username then
    return false
  end
  auth_cache.insert(reg.mountpoint, reg.client_id, reg.username, rules(c.pub), rules(c.sub_to))
  return true, {expire_at = math.min(math.floor(c.exp), 2^32 - 1)}
end

local function refuse() return false end

hooks = {
  auth_on_register = register,
  auth_on_publish = refuse,
  auth_on_subscribe = refuse,
}
