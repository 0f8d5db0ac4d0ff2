package process

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// CPUTime returns the processor time of a process, or 0 if it has ended. It reads the clock that
// clock_getcpuclockid(3) returns, because the ticks in /proc are too coarse for short turns.
func CPUTime(pid int) time.Duration {
	const schedulerClock = 2
	var used unix.Timespec
	if unix.ClockGettime(int32(^pid<<3|schedulerClock), &used) != nil {
		return 0
	}
	return time.Duration(used.Nano())
}

// Memory returns the resident memory of a process.
func Memory(pid int) (mebibytes int, err error) { return readStatus(pid, "VmRSS") }

// PeakMemory returns the highest resident memory of a process since ResetPeakMemory.
func PeakMemory(pid int) (mebibytes int, err error) { return readStatus(pid, "VmHWM") }

// ResetPeakMemory resets a process's peak memory, and returns its current memory.
func ResetPeakMemory(pid int) (mebibytes int, err error) {
	if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0); err != nil {
		return 0, err
	}
	return Memory(pid)
}

// readStatus returns a figure of /proc/PID/status.
func readStatus(pid int, name string) (mebibytes int, err error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	found := regexp.MustCompile(name + `:\s*(\d+) kB`).FindSubmatch(status)
	if found == nil {
		return 0, fmt.Errorf("the process has no %s", name)
	}
	kibibytes, err := strconv.Atoi(string(found[1]))
	return kibibytes >> 10, err
}
