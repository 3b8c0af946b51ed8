CREATE USER TABLE users (id INT PRIMARY KEY, name TEXT NOT NULL, email TEXT, team INT,
  UNIQUE INDEX by_email (email));
CREATE USER TABLE conversations (id INT PRIMARY KEY, title TEXT NOT NULL, read_until BIGINT);
CREATE USER TABLE members (conversation_id INT, user_id INT, PRIMARY KEY (conversation_id, user_id),
  INDEX by_user (user_id));
CREATE USER TABLE messages (id BIGINT PRIMARY KEY, conversation_id INT NOT NULL,
  sender_id INT NOT NULL, sent BIGINT NOT NULL, reply_to BIGINT, body TEXT,
  INDEX by_conversation (conversation_id, sent), INDEX by_sender (sender_id), INDEX by_sent (sent));
CREATE USER TABLE reactions (message_id BIGINT, user_id INT, emoji TEXT NOT NULL,
  PRIMARY KEY (message_id, user_id));
