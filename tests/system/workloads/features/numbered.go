package features

import "fmt"

// numbered checks that the numbered requests of an offline client are applied once and in order.
func numbered(root *actor) script {
	ana := root.newUser("ana")
	root.exec("CREATE TABLE @.total (id INT PRIMARY KEY, n INT)")
	ana.exec("INSERT INTO @.total VALUES (1, 0)")
	request := func(number int) *actor {
		device := *ana
		device.requestID = fmt.Sprint("kalam-seq:device:", number)
		return &device
	}
	const add = "UPDATE @.total SET n = n + 1"
	return script{
		during: func() { request(2 * root.steps).exec(add) },
		after: func() {
			request(2 * root.steps).exec(add)
			request(2*root.steps-1).refuses("INVALID_PARAMETER", add)
			ana.expect(root.steps, "SELECT n FROM @.total")
		},
	}
}
