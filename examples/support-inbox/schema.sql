CREATE NAMESPACE support STRICT;
USE support;

-- A company is a group with one row here. Its agents are the group's members.
CREATE TABLE desk (id INT PRIMARY KEY DEFAULT 1 CHECK (id = 1), title VARCHAR(60) NOT NULL) WITH (OWNERS = 'groups');
REVOKE UPDATE, DELETE ON desk FROM writer, admin;
CREATE POLICY founders ON desk FOR INSERT CHECK (GROUP_ROLE() = 'admin' AND NOT IS_GUEST());
CREATE FLOW support.own_quota ON INSERT OF support.desk DO (ALTER GROUP EVENT.owner SET (payer = 'group'));

CREATE TABLE conversations (
  id       BIGINT AUTO_INCREMENT PRIMARY KEY,
  customer VARCHAR(128) NOT NULL UNIQUE,
  name     VARCHAR(60) NOT NULL,
  assignee TEXT
) WITH (OWNERS = 'groups');
CREATE TABLE messages (
  id           BIGINT AUTO_INCREMENT PRIMARY KEY,
  conversation BIGINT NOT NULL,
  sender       TEXT,
  by_agent     BOOLEAN NOT NULL DEFAULT TRUE,
  internal     BOOLEAN NOT NULL DEFAULT FALSE,
  text         VARCHAR(2000) NOT NULL,
  upload       TEXT, -- the id of a customer's file, which keep_upload copies to attachment
  attachment   FILE,
  FOREIGN KEY (conversation) REFERENCES conversations (id) ON DELETE CASCADE
) WITH (OWNERS = 'groups', AUTHOR = 'sender');

-- Agents use the tables directly.
REVOKE INSERT, UPDATE, DELETE ON conversations FROM writer, admin;
REVOKE INSERT, UPDATE ON messages FROM writer, admin;
GRANT DELETE ON conversations TO admin;
GRANT UPDATE (assignee) ON conversations TO writer, admin;
GRANT INSERT (conversation, internal, text, attachment) ON messages TO writer, admin;
CREATE POLICY assign_to_agents ON conversations FOR UPDATE CHECK (NEW.assignee IS NULL OR IS_MEMBER(NEW.assignee));
CREATE FLOW support.unassign ON ACTION 'member left' DO (
  UPDATE support.conversations SET assignee = NULL WHERE assignee = EVENT.object
);

-- Customers are not members, so they use only these procedures.
CREATE PROCEDURE welcome(company TEXT) DO (
  SELECT d.title, c.id AS conversation
  FROM @group(company).desk d LEFT JOIN @group(company).conversations c ON c.customer = CURRENT_USER()
);
CREATE PROCEDURE introduce(company TEXT, who TEXT) COMMIT ON RETURN DO (
  RAISE 'This company does not exist.' WHEN NOT EXISTS (SELECT 1 FROM @group(company).desk);
  INSERT INTO @group(company).conversations (customer, name) VALUES (CURRENT_USER(), who)
);
CREATE PROCEDURE thread(company TEXT, conversation_id BIGINT) DO (
  SELECT m.id, m.by_agent, m.text, m.attachment IS NOT NULL AS has_file
  FROM @group(company).messages m JOIN @group(company).conversations c ON c.id = m.conversation
  WHERE c.id = conversation_id AND c.customer = CURRENT_USER() AND NOT m.internal
  ORDER BY m.id DESC LIMIT 100
);
CREATE PROCEDURE send(company TEXT, body TEXT, file_id TEXT DEFAULT NULL) COMMIT ON RETURN DO (
  STEP mine SELECT id FROM @group(company).conversations WHERE customer = CURRENT_USER();
  RAISE 'Start a conversation first.' WHEN STEP.mine.id IS NULL;
  STEP sent SELECT COUNT(*) AS texts, COUNT(upload) AS files FROM @group(company).messages
    WHERE conversation = STEP.mine.id AND NOT by_agent;
  RAISE 'You can send up to 200 messages.' WHEN STEP.sent.texts >= 200;
  RAISE 'You can send up to 10 files.' WHEN file_id IS NOT NULL AND STEP.sent.files >= 10;
  RAISE 'Upload the file first.' WHEN file_id IS NOT NULL AND NOT EXISTS (SELECT 1 FROM user_files WHERE id = file_id);
  INSERT INTO @group(company).messages (conversation, by_agent, text, upload) VALUES (STEP.mine.id, FALSE, body, file_id)
);
CREATE PROCEDURE download(company TEXT, message_id BIGINT) DO (
  SELECT FILE_URL(m.attachment, 60) AS path
  FROM @group(company).messages m JOIN @group(company).conversations c ON c.id = m.conversation
  WHERE m.id = message_id AND c.customer = CURRENT_USER() AND NOT m.internal
);
GRANT EXECUTE ON PROCEDURE welcome TO user;
GRANT EXECUTE ON PROCEDURE introduce TO user;
GRANT EXECUTE ON PROCEDURE thread TO user;
GRANT EXECUTE ON PROCEDURE send TO user;
GRANT EXECUTE ON PROCEDURE download TO user;

CREATE POLICY small_files ON user_files FOR INSERT, UPDATE CHECK (NEW.size <= 2000000);
CREATE FLOW support.keep_upload ON INSERT OF support.messages WHEN NEW.upload IS NOT NULL AND NEW.attachment IS NULL DO (
  STEP kept COPY FILE NEW.upload IN support FROM USER NEW.sender TO GROUP EVENT.owner;
  UPDATE support.messages SET attachment = STEP.kept.id WHERE id = NEW.id
) WITH (owner_concurrency = 8);
