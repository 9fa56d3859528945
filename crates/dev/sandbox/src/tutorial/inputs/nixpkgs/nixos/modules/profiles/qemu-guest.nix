# Like nixpkgs' file of the same name: what a virtual machine needs to find its disk.
{
  boot.initrd.availableKernelModules = [
    "virtio_blk"
    "virtio_scsi"
  ];
}
