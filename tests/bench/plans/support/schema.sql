-- A support desk in the shape of Chatwoot: as in many Rails apps, most tables and queries have the
-- account, and one account has nearly all rows.
CREATE TABLE inboxes (
  id INT PRIMARY KEY, account_id INT NOT NULL, name VARCHAR(255) NOT NULL,
  INDEX by_account (account_id));

CREATE TABLE contacts (
  id INT PRIMARY KEY, account_id INT NOT NULL, name VARCHAR(255) NOT NULL, email VARCHAR(255),
  phone VARCHAR(32), blocked TINYINT NOT NULL,
  INDEX by_account (account_id), INDEX by_blocked (blocked),
  UNIQUE INDEX by_email (email, account_id), INDEX by_phone (phone, account_id));

CREATE TABLE conversations (
  id INT PRIMARY KEY, account_id INT NOT NULL, inbox_id INT NOT NULL, contact_id INT NOT NULL,
  assignee_id INT, status INT NOT NULL, active_at DATETIME NOT NULL, seen_at DATETIME NOT NULL,
  INDEX by_account (account_id), INDEX by_inbox (inbox_id), INDEX by_contact (contact_id),
  INDEX by_assignee (assignee_id, account_id), INDEX by_status (status, account_id),
  INDEX by_queue (account_id, inbox_id, status, assignee_id), INDEX by_activity (active_at));

CREATE TABLE messages (
  id INT PRIMARY KEY, account_id INT NOT NULL, inbox_id INT NOT NULL, conversation_id INT NOT NULL,
  outgoing INT NOT NULL, is_private TINYINT NOT NULL, status INT NOT NULL, source_id VARCHAR(255),
  created_at DATETIME NOT NULL, content TEXT NOT NULL,
  INDEX by_account (account_id), INDEX by_inbox (inbox_id),
  INDEX by_account_inbox (account_id, inbox_id), INDEX by_conversation (conversation_id),
  INDEX by_created (created_at), INDEX by_source (source_id),
  INDEX by_report (account_id, created_at, outgoing),
  INDEX by_direction (conversation_id, account_id, outgoing, created_at));

CREATE TABLE tags (id INT PRIMARY KEY, name VARCHAR(255) NOT NULL, UNIQUE INDEX by_name (name));

CREATE TABLE taggings (
  id INT PRIMARY KEY, tag_id INT NOT NULL, target_type VARCHAR(64) NOT NULL, target_id INT NOT NULL,
  INDEX by_type (target_type), INDEX by_tag (tag_id), INDEX by_target (target_id, target_type));
