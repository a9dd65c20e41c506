package oserr

import "golang.org/x/sys/windows"

// Each index is out of range unless the code equals Windows's own, so go vet checks the codes without running on Windows.
var (
	_ = [1]int{}[errorTooManyOpenFiles-windows.ERROR_TOO_MANY_OPEN_FILES]
	_ = [1]int{}[errorWriteProtect-windows.ERROR_WRITE_PROTECT]
	_ = [1]int{}[errorHandleDiskFull-windows.ERROR_HANDLE_DISK_FULL]
	_ = [1]int{}[errorDiskFull-windows.ERROR_DISK_FULL]
	_ = [1]int{}[errorConnectionRefused-windows.ERROR_CONNECTION_REFUSED]
	_ = [1]int{}[errorConnectionAborted-windows.ERROR_CONNECTION_ABORTED]
	_ = [1]int{}[errorDiskQuotaExceeded-windows.ERROR_DISK_QUOTA_EXCEEDED]
	_ = [1]int{}[wsaEACCES-windows.WSAEACCES]
	_ = [1]int{}[wsaEMFILE-windows.WSAEMFILE]
	_ = [1]int{}[wsaEADDRINUSE-windows.WSAEADDRINUSE]
	_ = [1]int{}[wsaEADDRNOTAVAIL-windows.WSAEADDRNOTAVAIL]
	_ = [1]int{}[wsaECONNABORTED-windows.WSAECONNABORTED]
	_ = [1]int{}[wsaENOBUFS-windows.WSAENOBUFS]
	_ = [1]int{}[wsaECONNREFUSED-windows.WSAECONNREFUSED]
)
