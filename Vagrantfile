# Starts Debian 13 with BTF and cgroup v2, for machines that do not run Linux: `vagrant up && vagrant ssh`, then
# `cd /vagrant && make demo`. On Apple silicon, VirtualBox must be 7.1.6 or later.
Vagrant.require_version ">= 2.4.0" # the first release that selects a box by architecture

cpus = 2
memory = 6144 # MiB; the linter alone needs about half of it

Vagrant.configure("2") do |config|
  config.vm.box = "bento/debian-13"
  config.vm.synced_folder ".", "/vagrant", disabled: false # the box for UTM disables it

  %w[virtualbox libvirt parallels utm].each do |name|
    config.vm.provider name do |provider|
      provider.cpus = cpus
      provider.memory = memory
    end
  end
  config.vm.provider "vmware_desktop" do |provider|
    provider.vmx["numvcpus"] = cpus.to_s
    provider.vmx["memsize"] = memory.to_s
  end

  # deps.sh installs JDK 25, Maven 3.10 and Node.js 26, and fails if the machine ends up with an older one.
  config.vm.provision "shell", inline: <<~SHELL
    set -e
    apt-get update -qq
    apt-get install -y -qq make git ca-certificates
    BROKERLAB_DEPS_GO=1 /vagrant/scripts/deps.sh
  SHELL
end
