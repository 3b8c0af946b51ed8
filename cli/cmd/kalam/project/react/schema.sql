-- The whole back end. Edit it while kalam dev runs; AGENTS.md explains how.
CREATE NAMESPACE app STRICT;
USE app;

-- A list is a group. Each group has its own rows, which only its members can reach, so there is no
-- column for the list.
CREATE TABLE tasks (
  id       BIGINT AUTO_INCREMENT PRIMARY KEY,
  title    VARCHAR(200) NOT NULL,
  done     BOOLEAN NOT NULL DEFAULT FALSE,
  added_by TEXT NOT NULL DEFAULT CURRENT_USER(),
  CONSTRAINT title_not_empty CHECK (TRIM(title) <> '')
) WITH (OWNERS = 'groups');
CREATE FULLTEXT INDEX by_words ON tasks (title);

-- Writers and admins can edit any task, but can't choose its id or forge who added it.
REVOKE INSERT (id, added_by), UPDATE (id, added_by) ON tasks FROM writer, admin;

-- Only admins can delete the tasks of others.
CREATE POLICY delete_own_tasks ON tasks FOR DELETE TO writer CHECK (OLD.added_by = CURRENT_USER());
