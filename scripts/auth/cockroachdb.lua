-- Authenticates clients against a CockroachDB table (script.auth_cockroachdb.enabled):
--
--   CREATE TABLE vmq_auth_acl (
--     mountpoint    character varying(10)  NOT NULL,
--     client_id     character varying(128) NOT NULL,
--     username      character varying(128) NOT NULL,
--     password      character varying(128),
--     publish_acl   json,
--     subscribe_acl json,
--     PRIMARY KEY (mountpoint, client_id, username)
--   );
--   INSERT INTO vmq_auth_acl VALUES
--     ('', 'client', 'user', '$2a$10$dAnwFq4ghCF8iRwiWhupoOYqYiqw3.kGES8itl1WcNHj/7qUA1Yxe',
--      '[{"pattern": "a/b/c"}]', '[{"pattern": "c/b/#"}]');
--
-- Server and hash method are those of script.cockroachdb.*. With the default
-- method, bcrypt, make the hash elsewhere; the one above is that of "password".
-- With the method sha256, write sha256('password'). CockroachDB usually listens on
-- port 26257, but the default of script.cockroachdb.port is 5432.

local auth = require "auth/auth_commons"
require "auth/postgres_cockroach_commons"

pool = "auth_cockroachdb"
cockroachdb.ensure_pool({pool_id = pool})

hooks = auth.hooks(function(reg)
  return auth_on_register_common(cockroachdb, reg)
end)
