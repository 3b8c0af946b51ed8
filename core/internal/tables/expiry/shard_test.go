package expiry_test

import "testing"

func TestRetain_localTimesNeverExpireEarly(t *testing.T) {
	s := start(t) // at 22:01 on June 30 in the zone -13:59
	for _, c := range [][3]string{
		{"timestamp", "2030-07-01 10:59:00", "2030-07-01 11:01:00"},
		{"datetime", "2030-06-30 20:59:00", "2030-06-30 21:01:00"},
		{"date", "2030-06-29", "2030-06-30"},
	} {
		s.Run(root, "CREATE TABLE app.by_"+c[0]+" (age TEXT, at "+c[0]+") WITH (RETAIN = '1h', RETAIN_BY = 'at')")
		s.Run(root, "INSERT INTO app.by_"+c[0]+" VALUES ('old', '"+c[1]+"'), ('new', '"+c[2]+"')")
	}
	s.expire(3)
	for _, kind := range []string{"timestamp", "datetime", "date"} {
		s.Want(root, "new", "SELECT age FROM app.by_"+kind)
	}
}
