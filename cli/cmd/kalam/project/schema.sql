-- The whole schema. Edit it while kalam dev runs: each save is applied, and the rows are kept.
-- For production, kalam migrate diff NAME writes your changes to migrations/.

CREATE NAMESPACE app STRICT;
USE app;

-- Each user has their own rows in a table. It needs no column for the owner, and a query can't
-- return anyone else's messages. For rows that a room shares, add WITH (OWNERS = 'groups').
CREATE TABLE messages (
  id      BIGINT AUTO_INCREMENT PRIMARY KEY,
  sent_at TIMESTAMP NOT NULL DEFAULT NOW(),
  content TEXT NOT NULL,
  CONSTRAINT not_empty CHECK (content <> '')
);
