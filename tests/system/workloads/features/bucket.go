package features

import (
	"fmt"
	"net"
	"net/http"
	"path/filepath"
)

// bucket checks cold rows, files and a backup in a slow S3 bucket. The faults of links to clients
// affect the bucket too.
func bucket(root *actor) script {
	if !root.createBucketStorage() {
		return script{}
	}
	ana := root.newUser("ana")
	root.exec("ALTER USER '@_ana' SET STORAGE '@'")
	root.exec("CREATE TABLE @.notes (id INT PRIMARY KEY) WITH (STORAGE = '@')")
	const sum = "SELECT SUM(id) FROM @.notes"
	path := func(phase int) string { return root.expand("/v1/files/@/%d", phase) }
	verify := func() {
		ana.expect(sumTo(root.steps), sum)
		ana.expectFile(fmt.Sprint("file ", root.phase), path(root.phase))
	}
	flushes := 0
	return script{
		before: func() {
			ana.transfer(http.StatusCreated, http.MethodPut, path(root.phase),
				fmt.Sprint("file ", root.phase), nil)
		},
		during: func() {
			ana.exec("INSERT INTO @.notes VALUES (%d)", root.steps)
			if flushes < root.phase {
				flushes++
				root.exec("FLUSH TABLE @.notes")
			}
			ana.returns(sumTo(root.steps), sum)
		},
		after: verify,
		last: func() {
			root.check(root.client.AwaitJobs(root.ctx, root.expand("@")))
			root.runJob("FLUSH TABLE @.notes")
			root.runJob("COMPACT TABLE @.notes")
			root.exec("CLEAR CACHE")
			root.expect("@", "SELECT DISTINCT storage FROM system.manifest WHERE namespace = '@'")
			verify()
			root.runJob("BACKUP USER '@_ana' TO STORAGE @ PATH 'ana'")
			ana.exec("DELETE FROM @.notes")
			ana.exec("DELETE FROM @.user_files")
			root.runJob("RESTORE USER '@_ana' FROM STORAGE @ PATH 'ana'")
			verify()
		},
	}
}

// createBucketStorage creates the storage @ in the slow bucket, and reports whether there is one.
func (a *actor) createBucketStorage() bool {
	b := a.env.Bucket()
	if b == nil {
		return false
	}
	endpoint := a.serve(net.JoinHostPort(a.env.Host(), "0"), b)
	a.exec("CREATE STORAGE IF NOT EXISTS @ TYPE s3 WITH (uri = '%s', credentials = '%s')",
		b.URI(filepath.Base(a.env.Dir)+"-"+a.name, endpoint), b.Credentials)
	return true
}
