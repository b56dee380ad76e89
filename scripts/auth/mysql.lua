-- Authenticates clients against a MySQL or MariaDB table (script.auth_mysql.enabled):
--
--   CREATE TABLE vmq_auth_acl (
--     mountpoint    VARCHAR(10)  NOT NULL,
--     client_id     VARCHAR(128) NOT NULL,
--     username      VARCHAR(128) NOT NULL,
--     password      VARCHAR(128),
--     publish_acl   TEXT,
--     subscribe_acl TEXT,
--     CONSTRAINT vmq_auth_acl_primary_key PRIMARY KEY (mountpoint, client_id, username)
--   );
--   INSERT INTO vmq_auth_acl VALUES
--     ('', 'client', 'user', PASSWORD('password'), '[{"pattern": "a/b/c"}]', '[{"pattern": "c/b/#"}]');
--
-- Server and hash function are those of script.mysql.*. MySQL 8 has no PASSWORD any
-- longer: there write SHA2('password', 256) and set
-- script.mysql.password_hash_method = sha256.

hooks = require "auth/mysql_commons"(mysql, "auth_mysql")
