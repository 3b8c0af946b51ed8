package cold

import "sync"

// worker runs jobs one at a time in the background. They share a goroutine, because growing a
// new one's stack costs a tenth of reading a window. The zero value is ready to use, by one
// goroutine, which must call stop.
type worker struct {
	jobs          chan func() // nil until the first job
	busy, running sync.WaitGroup
}

func (w *worker) start(job func()) {
	if w.jobs == nil {
		jobs := make(chan func(), 1)
		w.jobs = jobs
		w.running.Go(func() {
			for job := range jobs {
				job()
				w.busy.Done()
			}
		})
	}
	w.busy.Add(1)
	w.jobs <- job
}

// wait blocks until the jobs are done.
func (w *worker) wait() { w.busy.Wait() }

// stop waits for the jobs and ends the goroutine. It may be called twice.
func (w *worker) stop() {
	if w.jobs != nil {
		close(w.jobs)
		w.jobs = nil
		w.running.Wait()
	}
}
