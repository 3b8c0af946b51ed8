-- Team chat in the shape of Mattermost: random keys, times in milliseconds, and soft deletes.
CREATE TABLE users (
  id VARCHAR(26) PRIMARY KEY, username VARCHAR(64) NOT NULL, email VARCHAR(128) NOT NULL,
  create_at BIGINT NOT NULL, delete_at BIGINT NOT NULL,
  INDEX by_delete (delete_at), INDEX by_create (create_at),
  UNIQUE INDEX by_username (username), UNIQUE INDEX by_email (email));

CREATE TABLE channels (
  id VARCHAR(26) PRIMARY KEY, team_id VARCHAR(26) NOT NULL, kind VARCHAR(1) NOT NULL,
  name VARCHAR(64) NOT NULL, delete_at BIGINT NOT NULL,
  INDEX by_team (team_id), INDEX by_delete (delete_at), INDEX by_team_kind (team_id, kind),
  UNIQUE INDEX by_name (name, team_id));

CREATE TABLE channel_members (
  channel_id VARCHAR(26), user_id VARCHAR(26), last_viewed_at BIGINT NOT NULL,
  mention_count BIGINT NOT NULL, PRIMARY KEY (channel_id, user_id),
  INDEX by_user (user_id, channel_id, last_viewed_at));

CREATE TABLE posts (
  id VARCHAR(26) PRIMARY KEY, channel_id VARCHAR(26) NOT NULL, user_id VARCHAR(26) NOT NULL,
  root_id VARCHAR(26) NOT NULL, create_at BIGINT NOT NULL, update_at BIGINT NOT NULL,
  delete_at BIGINT NOT NULL, is_pinned TINYINT NOT NULL, message TEXT NOT NULL,
  INDEX by_update (update_at), INDEX by_create (create_at), INDEX by_delete (delete_at),
  INDEX by_user (user_id), INDEX by_pinned (is_pinned), INDEX by_root (root_id, delete_at),
  INDEX by_channel_update (channel_id, update_at),
  INDEX by_channel_create (channel_id, delete_at, create_at));

CREATE TABLE reactions (
  post_id VARCHAR(26), user_id VARCHAR(26), emoji VARCHAR(64), delete_at BIGINT NOT NULL,
  PRIMARY KEY (post_id, user_id, emoji));

CREATE TABLE preferences (
  user_id VARCHAR(26), category VARCHAR(32), name VARCHAR(32), setting TEXT NOT NULL,
  PRIMARY KEY (user_id, category, name), INDEX by_category (category), INDEX by_name (name));
