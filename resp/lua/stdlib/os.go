package stdlib

import (
	"time"

	"github.com/dynaring/dynaring/resp/lua/vm"
)

var osFunctions = Functions{"clock": osClock}

// processStart is the origin of os.clock.
var processStart = time.Now()

// osClock returns the seconds since the process started. Redis returns its processor time, but
// here that would count the work of other clients, and not the time that a script waits for peers.
func osClock(th *vm.Thread) int { return th.Return(vm.Number(time.Since(processStart).Seconds())) }
