package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"
)

// backUpChat measures a full backup of rooms whose messages were all sent today, with request ids.
func (s *appSite) backUpChat(ctx context.Context) (err error) {
	err = inParallel(16, s.scaled(100), func(int) error {
		users, err := s.createRoom(ctx, 4, 1)
		for i := 1; i < 100 && err == nil; i++ {
			u := users[i%len(users)]
			err = s.exec(ctx, u, s.queued(u, s.in(u.room, sendSQL, s.nextText(), nil)))
		}
		return err
	})
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "kalam-backups-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	err = s.asRoot(ctx, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+dir+"')")
	if err != nil {
		return err
	}
	times := make([]time.Duration, 5)
	for i := range times {
		times[i], err = (&server{Process: s.nodes[0].Process}).job(ctx,
			fmt.Sprintf("BACKUP DATABASE TO STORAGE safe PATH 'p%d'", i))
		if err != nil {
			return err
		}
	}
	size, _, err := folderSize(dir)
	if err != nil {
		return err
	}
	return errors.Join(s.figure("backup_size", size/1000/float64(len(times)), "KB"),
		s.figure("backup_time", median(times, millis), "ms"))
}
