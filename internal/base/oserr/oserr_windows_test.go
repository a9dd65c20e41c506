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
	_ = [1]int{}[errorSeek-windows.ERROR_SEEK]
	_ = [1]int{}[errorSectorNotFound-windows.ERROR_SECTOR_NOT_FOUND]
	_ = [1]int{}[errorReadFault-windows.ERROR_READ_FAULT]
	_ = [1]int{}[errorDataChecksum-windows.ERROR_DATA_CHECKSUM_ERROR]
	_ = [1]int{}[errorDeviceHardware-windows.ERROR_DEVICE_HARDWARE_ERROR]
	_ = [1]int{}[errorFileCorrupt-windows.ERROR_FILE_CORRUPT]
	_ = [1]int{}[errorDiskCorrupt-windows.ERROR_DISK_CORRUPT]
	_ = [1]int{}[errorCRC-windows.ERROR_CRC]
	_ = [1]int{}[errorIODevice-windows.ERROR_IO_DEVICE]
	_ = [1]int{}[wsaEACCES-windows.WSAEACCES]
	_ = [1]int{}[wsaEMFILE-windows.WSAEMFILE]
	_ = [1]int{}[wsaEADDRINUSE-windows.WSAEADDRINUSE]
	_ = [1]int{}[wsaEADDRNOTAVAIL-windows.WSAEADDRNOTAVAIL]
	_ = [1]int{}[wsaECONNABORTED-windows.WSAECONNABORTED]
	_ = [1]int{}[wsaENOBUFS-windows.WSAENOBUFS]
	_ = [1]int{}[wsaECONNREFUSED-windows.WSAECONNREFUSED]
)
