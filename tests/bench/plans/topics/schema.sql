-- Chat by topic in the shape of Zulip: an index for each foreign key, as Django creates them, and a
-- row with flags for each reader of a message.
CREATE TABLE profiles (
  id INT PRIMARY KEY, realm_id INT NOT NULL, email VARCHAR(254) NOT NULL,
  is_active TINYINT NOT NULL, is_bot TINYINT NOT NULL,
  INDEX by_realm (realm_id), INDEX by_active (is_active), INDEX by_bot (is_bot),
  INDEX by_email (email));

CREATE TABLE streams (
  id INT PRIMARY KEY, realm_id INT NOT NULL, recipient_id INT NOT NULL, name VARCHAR(60) NOT NULL,
  deactivated TINYINT NOT NULL,
  INDEX by_realm (realm_id), INDEX by_recipient (recipient_id), INDEX by_name (name));

CREATE TABLE subscriptions (
  id INT PRIMARY KEY, profile_id INT NOT NULL, recipient_id INT NOT NULL, active TINYINT NOT NULL,
  INDEX by_active (active), INDEX by_recipient (recipient_id),
  UNIQUE INDEX by_profile (profile_id, recipient_id));

CREATE TABLE messages (
  id INT PRIMARY KEY, realm_id INT NOT NULL, recipient_id INT NOT NULL, sender_id INT NOT NULL,
  subject VARCHAR(60) NOT NULL, sent_at DATETIME NOT NULL, has_attachment TINYINT NOT NULL,
  has_link TINYINT NOT NULL, content TEXT NOT NULL,
  INDEX by_realm (realm_id), INDEX by_attachment (has_attachment), INDEX by_link (has_link),
  INDEX by_sent (sent_at), INDEX by_sender (sender_id), INDEX by_recipient (recipient_id),
  INDEX by_subject (subject), INDEX by_realm_recipient (realm_id, recipient_id, id),
  INDEX by_realm_topic (realm_id, recipient_id, subject, id));

CREATE TABLE deliveries (
  id BIGINT PRIMARY KEY, profile_id INT NOT NULL, message_id INT NOT NULL,
  is_read TINYINT NOT NULL, mentioned TINYINT NOT NULL, starred TINYINT NOT NULL,
  INDEX by_message (message_id), UNIQUE INDEX by_profile (profile_id, message_id),
  INDEX by_read (profile_id, is_read, message_id), INDEX by_mentioned (mentioned),
  INDEX by_starred (starred));
