-- A chat schema and a table with every type, for the clients that have no migrations of their own.
CREATE TABLE chats (
  id INT NOT NULL AUTO_INCREMENT PRIMARY KEY,
  title VARCHAR(100) NOT NULL,
  UNIQUE KEY chats_title (title)
) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4;

CREATE TABLE messages (
  id BIGINT NOT NULL AUTO_INCREMENT PRIMARY KEY,
  chat_id INT NOT NULL,
  reply_to BIGINT NULL,
  body TEXT NOT NULL,
  sent_at DATETIME(3) NOT NULL DEFAULT CURRENT_TIMESTAMP(3),
  KEY messages_newest (chat_id, sent_at DESC),
  CONSTRAINT messages_chat FOREIGN KEY (chat_id) REFERENCES chats (id) ON DELETE CASCADE,
  CONSTRAINT messages_reply FOREIGN KEY (reply_to) REFERENCES messages (id) ON DELETE SET NULL
);

ALTER TABLE messages ADD COLUMN tokens INT NOT NULL DEFAULT 0 AFTER body, MODIFY body MEDIUMTEXT NOT NULL;

CREATE TABLE samples (
  id INT NOT NULL PRIMARY KEY,
  c_bool BOOLEAN,
  c_tiny TINYINT,
  c_small SMALLINT,
  c_medium MEDIUMINT,
  c_int INT,
  c_big BIGINT,
  c_unsigned BIGINT UNSIGNED,
  c_float FLOAT,
  c_double DOUBLE,
  c_decimal DECIMAL(20,4),
  c_bit BIT(12),
  c_char CHAR(3),
  c_varchar VARCHAR(100),
  c_text LONGTEXT,
  c_binary BINARY(4),
  c_varbinary VARBINARY(300),
  c_blob BLOB,
  c_enum ENUM('user','assistant'),
  c_set SET('a','b','c'),
  c_json JSON,
  c_year YEAR,
  c_date DATE,
  c_time TIME(6),
  c_datetime DATETIME(6),
  c_timestamp TIMESTAMP(3) NULL
);
